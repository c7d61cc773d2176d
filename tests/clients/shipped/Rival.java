import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;

/** Competes with {@code probe.rs} through Curator's recipes. Usage: Rival lock|election SERVERS. */
class Rival {
    public static void main(String[] arguments) throws Exception {
        var client = CuratorFrameworkFactory.newClient(arguments[1], new RetryOneTime(100));
        client.start();
        while (true) {
            if (arguments[0].equals("lock")) {
                var lock = new InterProcessMutex(client, "/lock");
                lock.acquire();
                work();
                lock.release();
            } else {
                try (var latch = new LeaderLatch(client, "/election")) {
                    latch.start();
                    latch.await();
                    work();
                }
            }
        }
    }

    private static void work() throws InterruptedException {
        System.out.println("holds");
        Thread.sleep(500);
        System.out.println("releases");
    }
}
