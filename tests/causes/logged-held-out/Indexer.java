import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.Stat;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Each indexer polls its offset, indexes one batch at a time on a worker thread, and commits the
 * next offset. Both bugs stop an indexer's progress while its process keeps running.
 *
 * <p>Bug A: {@code pollOffset} rethrows an error that outlasts Curator's retries. The exception
 * ends the poller thread.
 *
 * <p>Bug B: {@code processBatch} keeps its permit if the commit fails, for example with BadVersion
 * after a lost reply. The poller then waits for the permit forever.
 */
class Indexer {
    static final String BUGS = System.getenv().getOrDefault("BUGS", "");
    static final Logger LOG = LoggerFactory.getLogger(Indexer.class);
    static final List<String> COLLECTIONS = List.of("articles", "comments", "tickets", "people");

    record Offset(long value, int version) {}

    final CuratorFramework client;
    final String offsetPath;
    final Semaphore inFlight = new Semaphore(1);
    final ExecutorService workers = Executors.newSingleThreadExecutor();

    Indexer(String servers, String name) {
        client = CuratorFrameworkFactory.newClient(servers, 6000, 2000, new RetryOneTime(200));
        offsetPath = "/offsets/" + name;
    }

    Offset readOffset() throws Exception {
        var stat = new Stat();
        try {
            byte[] data = client.getData().storingStatIn(stat).forPath(offsetPath);
            return new Offset(Long.parseLong(new String(data, UTF_8)), stat.getVersion());
        } catch (KeeperException.NoNodeException missing) {
            client.create().idempotent().creatingParentsIfNeeded()
                    .forPath(offsetPath, "0".getBytes(UTF_8));
            return new Offset(0, 0);
        }
    }

    /** Returns null if the offset is unavailable. */
    Offset pollOffset() {
        try {
            return readOffset();
        } catch (Exception error) {
            if (BUGS.contains("A")) throw new IllegalStateException("Cannot read offset", error);
            LOG.warn("Cannot read offset", error);
            return null;
        }
    }

    static int indexDocuments(UUID batch) throws InterruptedException {
        var random = ThreadLocalRandom.current();
        int documents = random.nextInt(20, 400);
        Thread.sleep(random.nextInt(20, 120));
        if (random.nextInt(10) == 0) {
            LOG.warn("Batch {}: skipped malformed document {}/{}", batch,
                    COLLECTIONS.get(random.nextInt(COLLECTIONS.size())), random.nextInt(1000000));
        }
        return documents;
    }

    void commitOffset(Offset from, int documents) throws Exception {
        byte[] next = Long.toString(from.value() + documents).getBytes(UTF_8);
        client.setData().withVersion(from.version()).forPath(offsetPath, next);
    }

    void processBatch(Offset from) {
        var batch = UUID.randomUUID();
        long started = System.nanoTime();
        try {
            int documents = indexDocuments(batch);
            commitOffset(from, documents);
            LOG.info("Indexed batch {}: {} documents from offset {} in {} ms", batch, documents,
                    from.value(), (System.nanoTime() - started) / 1000000);
        } catch (Exception error) {
            LOG.warn("Batch {} failed: {}", batch, error.toString());
            if (BUGS.contains("B")) return;
        }
        inFlight.release();
    }

    void runPoller() {
        try {
            for (; ; Thread.sleep(2000)) {
                inFlight.acquire();
                Offset offset = pollOffset();
                if (offset == null) {
                    inFlight.release();
                } else {
                    workers.execute(() -> processBatch(offset));
                }
            }
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
        }
    }

    static void logHealth() {
        var random = ThreadLocalRandom.current();
        LOG.info("Health: segments={}, cacheHitRate={}%", random.nextInt(8, 30),
                random.nextInt(70, 100));
    }

    public static void main(String[] arguments) throws InterruptedException {
        var indexer = new Indexer(arguments[0], arguments[1]);
        indexer.client.start();
        new Thread(indexer::runPoller, "offset-poller").start();
        for (; ; Thread.sleep(10000)) logHealth();
    }
}
