import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import java.util.UUID;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.PathChildrenCache;
import org.apache.curator.framework.recipes.cache.PathChildrenCacheEvent;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.nodes.PersistentTtlNode;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.utils.ZKPaths;
import org.apache.zookeeper.CreateMode;

/**
 * One of two services that discover each other, elect leaders and exchange messages. It prints what
 * Curator's recipes report. Usage: Service SERVERS NAME PEER
 */
@SuppressWarnings("deprecation") // Curator 4 lacks the replacement for PathChildrenCache.
class Service {
    private static final long STATUS_TTL_MS = 10_000;
    private static final long MESSAGE_INTERVAL_MS = 5_000;

    private final CuratorFramework client;
    private volatile boolean cacheInitialized;

    private Service(String servers) throws InterruptedException {
        client = CuratorFrameworkFactory.newClient(servers, new ExponentialBackoffRetry(1000, 3));
        client.start();
        client.blockUntilConnected();
    }

    public static void main(String[] arguments) {
        try {
            new Service(arguments[0]).run(arguments[1], arguments[2]);
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1); // The recipes' threads would keep the process alive.
        }
    }

    private void run(String name, String peer) throws Exception {
        register(name);
        var peers = discover(peer);
        joinElection("cluster");
        joinElection(name);
        openQueue(name, new Printer());
        var outbox = openQueue(peer, null);
        for (int number = 1; ; number++) {
            outbox.put("message " + number);
            System.out.println(cacheInitialized ? "cache initialized" : "cache loading");
            System.out.println(peers.getCurrentData().isEmpty() ? "peer missing" : "peer known");
            Thread.sleep(MESSAGE_INTERVAL_MS);
        }
    }

    /** Publishes an address that ends with the session, and a status that ends with the process. */
    private void register(String name) {
        byte[] data = name.getBytes(UTF_8);
        String prefix = "/services/" + name + "/instance-";
        new PersistentNode(client, CreateMode.EPHEMERAL_SEQUENTIAL, true, prefix, data).start();
        new PersistentTtlNode(client, "/status/" + UUID.randomUUID(), STATUS_TTL_MS, data).start();
    }

    private PathChildrenCache discover(String service) throws Exception {
        var cache = new PathChildrenCache(client, "/services/" + service, true);
        cache.getListenable().addListener((source, event) -> {
            if (event.getType() == PathChildrenCacheEvent.Type.INITIALIZED) {
                cacheInitialized = true;
            }
            System.out.println(cache.getCurrentData().stream()
                    .map(child -> ZKPaths.getNodeFromPath(child.getPath()))
                    .collect(joining(" ", "peers [", "]")));
        });
        cache.start(PathChildrenCache.StartMode.POST_INITIALIZED_EVENT);
        return cache;
    }

    private void joinElection(String group) throws Exception {
        var latch = new LeaderLatch(client, "/elections/" + group);
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                System.out.println("leads " + group);
            }

            @Override
            public void notLeader() {
                System.out.println("stops leading " + group);
            }
        });
        latch.start();
    }

    /** Opens a service's inbox, only for sending if {@code consumer} is null. */
    private DistributedQueue<String> openQueue(String service, Printer consumer) throws Exception {
        String path = "/queues/" + service;
        var queue = QueueBuilder.builder(client, consumer, new Text(), path).buildQueue();
        queue.start();
        return queue;
    }

    private static class Text implements QueueSerializer<String> {
        @Override
        public byte[] serialize(String item) {
            return item.getBytes(UTF_8);
        }

        @Override
        public String deserialize(byte[] bytes) {
            return new String(bytes, UTF_8);
        }
    }

    private static class Printer implements QueueConsumer<String> {
        @Override
        public void consumeMessage(String item) {
            System.out.println("consumed " + item);
        }

        @Override
        public void stateChanged(CuratorFramework source, ConnectionState state) {}
    }
}
