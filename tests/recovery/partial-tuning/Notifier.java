import java.io.IOException;
import java.util.UUID;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * Registers itself, and sends a digest every eight seconds on a thread pool. An error ends a pool
 * thread with an uncaught exception, and the executor replaces the thread.
 *
 * <p>Flaw: the twin's outbox keeps the handle with which it was constructed. After its session
 * expires, that copy registers again with a new handle, but every digest fails.
 */
class Notifier {
    static final boolean FLAWED = "flawed".equals(System.getenv("TWIN"));
    static volatile ZooKeeper current;

    record Outbox(Supplier<ZooKeeper> handle, String path) {
        void sendDigest() {
            try {
                int number = handle.get().setData(path, new byte[0], -1).getVersion();
                System.out.println("sent digest " + number);
            } catch (KeeperException | InterruptedException error) {
                throw new IllegalStateException("digest failed", error);
            }
        }
    }

    static void create(String path, CreateMode mode) throws KeeperException, InterruptedException {
        try {
            current.create(path, new byte[0], ZooDefs.Ids.OPEN_ACL_UNSAFE, mode);
        } catch (KeeperException.NodeExistsException ignored) {
            // An earlier attempt or another copy has created it.
        }
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        ZooKeeper first = new ZooKeeper(arguments[0], 6000, event -> {});
        current = first;
        var outbox = new Outbox(FLAWED ? () -> first : () -> current, "/outbox-" + arguments[1]);
        var pool = new ThreadPoolExecutor(2, 2, 0, TimeUnit.SECONDS, new ArrayBlockingQueue<>(4),
                new ThreadPoolExecutor.DiscardPolicy());
        var registration = UUID.randomUUID();
        for (boolean isRegistered = false; ; Thread.sleep(8000)) {
            if (!current.getState().isAlive()) {
                current.close();
                current = new ZooKeeper(arguments[0], 6000, event -> {});
                registration = UUID.randomUUID();
                isRegistered = false;
            }
            try {
                if (!isRegistered) {
                    create(outbox.path(), CreateMode.PERSISTENT);
                    create("/notifiers", CreateMode.PERSISTENT);
                    create("/notifiers/" + registration, CreateMode.EPHEMERAL);
                    isRegistered = true;
                    System.out.println("registered");
                }
                pool.execute(outbox::sendDigest);
            } catch (KeeperException error) {
                System.out.println("registration failed: " + error);
            }
        }
    }
}
