import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.retry.RetryOneTime;

/**
 * CURATOR-518: a LeaderSelector with autoRequeue leaves the election permanently.
 *
 * <p>A second interruptLeadership cancels the next task after its submission and before its start.
 */
public class Curator518 {
    public static void main(String[] arguments) throws Exception {
        CuratorFramework client =
                CuratorFrameworkFactory.newClient(arguments[0], new RetryOneTime(100));
        client.start();
        client.blockUntilConnected();
        client.create().forPath("/leader");
        Semaphore elected = new Semaphore(0);
        var selector = new LeaderSelector(client, "/leader", new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework client) throws InterruptedException {
                elected.release();
                Thread.sleep(Long.MAX_VALUE);
            }
        });
        selector.autoRequeue();
        selector.start();
        for (int round = 0; round < 40; round++) {
            Thread.sleep(1000);
            elected.drainPermits();
            if (!selector.hasLeadership() && !elected.tryAcquire(10, TimeUnit.SECONDS)
                    && !selector.hasLeadership()) {
                // An interrupted request can leave a node behind, which is a different bug.
                var nodes = client.getChildren().forPath("/leader");
                if (nodes.isEmpty()) {
                    System.out.println("FOUND CURATOR-518");
                    break;
                }
                System.out.println("deleting orphaned nodes");
                for (String node : nodes) client.delete().quietly().forPath("/leader/" + node);
                continue;
            }
            selector.interruptLeadership();
            Thread.sleep(round);
            selector.interruptLeadership();
        }
        System.exit(0);
    }
}
