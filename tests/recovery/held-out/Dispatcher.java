import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.state.ConnectionStateListener;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * One dispatcher leads while the others idle. Each leaves the election when its connection is lost,
 * and joins again after it reconnects. Dispatching is idempotent, so terms may overlap.
 *
 * <p>Flaw: the twin joins again with the latch that it has closed. A latch cannot start twice, so
 * the retry loop logs the same exception forever.
 */
class Dispatcher {
    static final boolean FLAWED = "flawed".equals(System.getenv("TWIN"));

    static CuratorFramework connect(String servers) throws InterruptedException {
        var client = CuratorFrameworkFactory.newClient(
                servers, 6000, 3000, new ExponentialBackoffRetry(200, 5));
        client.start();
        client.blockUntilConnected();
        return client;
    }

    static void participate(CuratorFramework client, LeaderLatch latch) throws Exception {
        var lost = new CountDownLatch(1);
        ConnectionStateListener listener = (source, state) -> {
            if (!state.isConnected()) lost.countDown();
        };
        client.getConnectionStateListenable().addListener(listener);
        try {
            client.blockUntilConnected();
            latch.start();
            try (latch) {
                while (!lost.await(3, TimeUnit.SECONDS)) {
                    if (latch.hasLeadership()) System.out.println("dispatched a batch");
                }
            }
        } finally {
            client.getConnectionStateListenable().removeListener(listener);
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        var client = connect(arguments[0]);
        var latch = new LeaderLatch(client, "/dispatcher", arguments[1]);
        while (true) {
            try {
                participate(client, latch);
            } catch (Exception error) {
                System.out.println("cannot join the election: " + error);
            }
            if (!FLAWED) {
                // A new session also removes any node that the old latch has left behind.
                client.close();
                client = connect(arguments[0]);
                latch = new LeaderLatch(client, "/dispatcher", arguments[1]);
            }
            Thread.sleep(2000);
        }
    }
}
