import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;

/**
 * ZOOKEEPER-4537: a server stalls a request until it receives another request or commit.
 *
 * <p>CommitProcessor.run finds its queues empty, and then enters its monitor and waits without
 * checking again. A notification between the two steps is lost. With a single client, the next
 * request is that client's ping, after 10 seconds or more.
 */
public class ZooKeeper4537 {
    static final long RUN_NS = TimeUnit.SECONDS.toNanos(20);
    static final long STALL_NS = TimeUnit.SECONDS.toNanos(8);

    public static void main(String[] arguments) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(arguments[0], 40_000, event -> {
            if (event.getState() == KeeperState.SyncConnected) connected.countDown();
        });
        connected.await();
        client.create("/counter", new byte[0], Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
        for (long first = System.nanoTime(); System.nanoTime() - first < RUN_NS; ) {
            long sent = System.nanoTime();
            client.setData("/counter", new byte[0], -1);
            if (System.nanoTime() - sent > STALL_NS) {
                System.out.println("FOUND ZOOKEEPER-4537");
                break;
            }
            Thread.sleep(50);
        }
        client.close();
    }
}
