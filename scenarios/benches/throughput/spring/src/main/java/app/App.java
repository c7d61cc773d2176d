package app;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListener;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** A minimal service with leader election. Its bug is that the leader ignores connection loss. */
@SpringBootApplication
public class App {
    private static final Logger LOG = LoggerFactory.getLogger(App.class);

    public static void main(String[] arguments) {
        SpringApplication.run(App.class, arguments);
    }

    @Bean(initMethod = "start")
    CuratorFramework client(@Value("${zk}") String servers) {
        return CuratorFrameworkFactory.newClient(servers, 5000, 4000, new RetryForever(500));
    }

    @Bean(initMethod = "start")
    LeaderSelector selector(CuratorFramework client) {
        var selector = new LeaderSelector(client, "/leader", new LeaderSelectorListener() {
            @Override
            public void takeLeadership(CuratorFramework unused) throws InterruptedException {
                LOG.info("Took leadership");
                try {
                    Thread.sleep(20_000);
                } finally {
                    LOG.info("Gave up leadership");
                }
            }

            @Override
            public void stateChanged(CuratorFramework unused, ConnectionState state) {}
        });
        selector.autoRequeue();
        return selector;
    }
}
