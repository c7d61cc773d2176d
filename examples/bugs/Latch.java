import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Joins an election, and prints what its LeaderLatch reports. Usage: Latch SERVERS NAME */
class Latch {
    public static void main(String[] arguments) throws Exception {
        var client = CuratorFrameworkFactory.newClient(
                arguments[0], new ExponentialBackoffRetry(1000, 3));
        client.start();
        var latch = new LeaderLatch(client, "/election", arguments[1]);
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                System.out.println("became leader with " + latch.getOurPath());
            }

            @Override
            public void notLeader() {
                System.out.println("lost leadership");
            }
        });
        latch.start();
        Thread.currentThread().join();
    }
}
