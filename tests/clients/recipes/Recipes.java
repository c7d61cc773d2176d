import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

/**
 * Curator's own recipes, used with care: Recipes RECIPE SERVERS NAME. It leads, holds and works only while its connection stands since
 * before it asked, so that a breach is the library's. It knows nothing of zabsim; what it prints is judged by the scenarios beside it.
 */
class Recipes {
    private static CuratorFramework client;
    private static String name;
    private static final Object changes = new Object();
    /** How often the connection broke. */
    private static long breaks = 0;

    private interface Recipe {
        void run() throws Exception;
    }

    public static void main(String[] arguments) throws Exception {
        name = arguments[2];
        client = CuratorFrameworkFactory.newClient(arguments[1], new ExponentialBackoffRetry(100, 5));
        client.getConnectionStateListenable().addListener((changed, state) -> {
            if (state.isConnected()) return;
            synchronized (changes) {
                breaks++;
                changes.notifyAll();
            }
        });
        client.start();
        Recipe recipe = switch (arguments[0]) {
            case "lock" -> Recipes::lock;
            case "election" -> Recipes::election;
            case "queue" -> Recipes::queue;
            case "barrier" -> Recipes::barrier;
            case "group" -> Recipes::group;
            default -> throw new IllegalArgumentException(arguments[0]);
        };
        while (true) {
            try {
                recipe.run();
            } catch (Exception error) {
                System.err.println(name + " tries again: " + error);
            }
            Thread.sleep(200);
        }
    }

    /** Waits for a connection. Its number tells from now on whether it broke. */
    private static long connected() throws InterruptedException {
        while (true) {
            long number = connection();
            if (client.getZookeeperClient().isConnected()) {
                return number;
            }
            client.blockUntilConnected();
            Thread.sleep(100);
        }
    }

    private static long connection() {
        synchronized (changes) {
            return breaks;
        }
    }

    /** Waits for so long, or until that connection breaks; whether it stands. */
    private static boolean stands(long number, long ms) throws InterruptedException {
        long end = System.nanoTime() + ms * 1_000_000;
        synchronized (changes) {
            while (breaks == number && System.nanoTime() < end) {
                changes.wait(Math.max(1, (end - System.nanoTime()) / 1_000_000));
            }
            return breaks == number;
        }
    }

    private static void lock() throws Exception {
        long connection = connected();
        var lock = new InterProcessMutex(client, "/lock");
        if (!lock.acquire(5, TimeUnit.SECONDS)) {
            return;
        }
        try {
            if (stands(connection, 0)) {
                System.out.println(name + " has the lock");
                stands(connection, 3000);
                System.out.println(name + " gives it back");
            }
        } finally {
            lock.release();
        }
    }

    private static void election() throws Exception {
        var selector = new LeaderSelector(client, "/election", new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework led) throws Exception {
                // The listener interrupts it when the connection breaks.
                System.out.println(name + " leads");
                try {
                    Thread.sleep(3000);
                } finally {
                    System.out.println(name + " steps back");
                }
            }
        });
        selector.autoRequeue();
        selector.start();
        Thread.currentThread().join();
    }

    private static void queue() throws Exception {
        var consumer = new QueueConsumer<String>() {
            @Override
            public void consumeMessage(String item) throws Exception {
                long connection = connection();
                if (!client.getZookeeperClient().isConnected()) {
                    throw new IllegalStateException("not connected");
                }
                System.out.println(name + " works on " + item);
                boolean isDone = stands(connection, 1000);
                System.out.println(name + " stops work on " + item);
                if (!isDone) {
                    throw new IllegalStateException("the connection broke"); // With a lock path, it is put back.
                }
            }

            @Override
            public void stateChanged(CuratorFramework changed, ConnectionState state) {}
        };
        var text = new QueueSerializer<String>() {
            @Override
            public byte[] serialize(String item) {
                return item.getBytes();
            }

            @Override
            public String deserialize(byte[] bytes) {
                return new String(bytes);
            }
        };
        connected();
        DistributedQueue<String> queue = QueueBuilder.builder(client, consumer, text, "/queue").lockPath("/taken").buildQueue();
        queue.start();
        for (int turn = 0; ; turn++) {
            connected();
            queue.put(name + "-" + turn);
            Thread.sleep(1000);
        }
    }

    /**
     * Nobody is through before all three have come, which they say in nodes that stay. Each round is tried once: who loses its connection in
     * a barrier leaves a node there, and would be counted twice.
     */
    private static void barrier() throws Exception {
        long round = System.currentTimeMillis() / 5000 + 1;
        Thread.sleep(round * 5000 - System.currentTimeMillis());
        connected();
        String came = "/came/" + round;
        client.create().creatingParentsIfNeeded().forPath(came + "/" + name);
        // A round that one member misses must not delay the next, or the members never meet again.
        new Thread(() -> {
            try {
                passBarrier(round, came);
            } catch (Exception error) {
                System.err.println(name + " gives up round " + round + ": " + error);
            }
        }).start();
    }

    private static void passBarrier(long round, String came) throws Exception {
        var barrier = new DistributedDoubleBarrier(client, "/barrier/" + round, 3);
        if (barrier.enter(3, TimeUnit.SECONDS)) {
            var synced = new CountDownLatch(1);
            client.sync().inBackground((led, event) -> synced.countDown()).forPath("/came");
            synced.await();
            var all = client.getChildren().forPath(came);
            System.out.println(name + " is in round " + round);
            if (all.size() < 3) {
                System.err.println(name + " is through the barrier of round " + round + ", and only " + all + " came");
                System.exit(1);
            }
        }
        barrier.leave(3, TimeUnit.SECONDS);
    }

    /** Whoever has joined is seen by itself. */
    private static void group() throws Exception {
        connected();
        try (var member = new GroupMember(client, "/group", name)) {
            member.start();
            long connection = connected();
            for (int look = 0; look < 5 && stands(connection, 1000); look++) {
                System.out.println(name + " sees " + String.join(" ", new java.util.TreeSet<>(member.getCurrentMembers().keySet())));
            }
        }
    }
}
