import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * Creates its offset under a one-time lock, and then ingests batches. Ingestion pauses while the
 * connection is down.
 *
 * <p>Flaw: the twin resumes only on CONNECTED, which Curator reports once. Later connections are
 * RECONNECTED, so the twin stays paused.
 */
class Ingest {
    static final boolean FLAWED = "flawed".equals(System.getenv("TWIN"));

    static CuratorFramework newClient(String servers) {
        return CuratorFrameworkFactory.newClient(
                servers, 6000, 3000, new ExponentialBackoffRetry(200, 3));
    }

    static boolean initialize(String servers, String offset) {
        // Closing the session releases the lock.
        try (var client = newClient(servers)) {
            client.start();
            if (!new InterProcessMutex(client, "/setup").acquire(15, TimeUnit.SECONDS)) {
                return false;
            }
            if (client.checkExists().forPath(offset) == null) {
                client.create().creatingParentsIfNeeded().forPath(offset);
            }
            return true;
        } catch (Exception error) {
            System.out.println("setup failed: " + error);
            return false;
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        String servers = arguments[0], offset = "/offsets/" + arguments[1];
        while (!initialize(servers, offset)) Thread.sleep(1000);
        var isOnline = new AtomicBoolean();
        var client = newClient(servers);
        client.getConnectionStateListenable().addListener((source, state) -> {
            System.out.println("connection is " + state);
            isOnline.set(FLAWED ? state == ConnectionState.CONNECTED : state.isConnected());
        });
        client.start();
        while (true) {
            Thread.sleep(3000);
            if (!isOnline.get()) continue;
            try {
                byte[] now = ("at=" + System.currentTimeMillis()).getBytes(StandardCharsets.UTF_8);
                int batch = client.setData().forPath(offset, now).getVersion();
                System.out.println("ingested batch " + batch);
            } catch (Exception error) {
                System.out.println("commit failed: " + error);
            }
        }
    }
}
