import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;

/**
 * The active copy backfills three tables on a thread pool, and the standby only polls the lock.
 * Backfilling is idempotent, so copies may overlap. An error ends a pool thread with an uncaught
 * exception, and the executor replaces the thread.
 *
 * <p>Flaw: a checkpoint's callback completes its future only after a success, and the twin waits
 * without a timeout. One error blocks that table's thread forever, while the others continue.
 */
class Backfill {
    static final boolean FLAWED = "flawed".equals(System.getenv("TWIN"));
    static final byte[] TOKEN = UUID.randomUUID().toString().getBytes(StandardCharsets.UTF_8);
    static final List<String> TABLES = List.of("/invoices", "/sessions", "/users");

    static boolean isActive(CuratorFramework client) throws Exception {
        if (client.checkExists().forPath("/active") == null) {
            for (String table : TABLES) {
                client.create().orSetData().forPath(table, TOKEN);
            }
            client.create().withMode(CreateMode.EPHEMERAL).forPath("/active", TOKEN);
        }
        return Arrays.equals(client.getData().forPath("/active"), TOKEN);
    }

    static void backfill(CuratorFramework client, String table) throws Exception {
        for (int batch = 0; batch < 3; batch++) {
            Thread.sleep(1000L * (1 + TABLES.indexOf(table)));
            var stored = new CompletableFuture<Void>();
            client.setData().inBackground((source, event) -> {
                if (event.getResultCode() == 0) stored.complete(null);
            }).forPath(table, TOKEN);
            if (!FLAWED) stored.orTimeout(10, TimeUnit.SECONDS);
            stored.get();
        }
        System.out.println("backfilled a range of " + table);
    }

    public static void main(String[] arguments) throws InterruptedException {
        var client = CuratorFrameworkFactory.newClient(
                arguments[0], 6000, 2000, new RetryNTimes(0, 0));
        client.start();
        var pool = Executors.newFixedThreadPool(TABLES.size());
        var running = ConcurrentHashMap.<String>newKeySet();
        for (; ; Thread.sleep(6000)) {
            try {
                if (!isActive(client)) continue;
            } catch (Exception error) {
                System.out.println("election failed: " + error);
                continue;
            }
            for (String table : TABLES) {
                if (!running.add(table)) continue;
                pool.execute(() -> {
                    try {
                        backfill(client, table);
                    } catch (Exception error) {
                        throw new IllegalStateException("backfill of " + table + " failed", error);
                    } finally {
                        running.remove(table);
                    }
                });
            }
        }
    }
}
