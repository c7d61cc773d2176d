import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;

/**
 * CURATOR-218: a client is not connected after blockUntilConnected returns.
 *
 * <p>ConnectionState.process notifies its watchers, and only then sets isConnected.
 */
public class Curator218 {
    public static void main(String[] arguments) throws Exception {
        for (int round = 0; round < 40; round++) {
            try (CuratorFramework client =
                    CuratorFrameworkFactory.newClient(arguments[0], new RetryOneTime(100))) {
                client.start();
                if (client.blockUntilConnected(10, TimeUnit.SECONDS)
                        && !client.getZookeeperClient().isConnected()) {
                    System.out.println("FOUND CURATOR-218");
                    break;
                }
                client.checkExists().forPath("/");
            }
            Thread.sleep(250);
        }
        System.exit(0);
    }
}
