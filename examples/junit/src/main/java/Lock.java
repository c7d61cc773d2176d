import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/** A lock that is an ephemeral node. Each attempt to acquire it has its own session. */
final class Lock implements AutoCloseable {
    private final CuratorFramework client;
    private final CountDownLatch disconnected = new CountDownLatch(1);

    Lock(String servers) {
        client = CuratorFrameworkFactory.newClient(servers, 4000, 2000, new RetryOneTime(100));
        client.getConnectionStateListenable().addListener((source, state) -> {
            if (!state.isConnected()) {
                disconnected.countDown();
            }
        });
        client.start();
    }

    boolean tryAcquire() throws Exception {
        try {
            client.create().withMode(CreateMode.EPHEMERAL).forPath("/lock");
            return disconnected.getCount() > 0;
        } catch (KeeperException heldOrUnreachable) {
            return false;
        }
    }

    /**
     * Keeps the lock for some time. Bug: the session can expire meanwhile. To fix it, replace the
     * sleep by {@code disconnected.await(seconds, TimeUnit.SECONDS)}.
     */
    void hold(int seconds) throws InterruptedException {
        TimeUnit.SECONDS.sleep(seconds);
    }

    @Override
    public void close() {
        client.close();
    }
}
