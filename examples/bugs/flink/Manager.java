import java.io.File;
import java.io.FileNotFoundException;
import java.util.UUID;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.HighAvailabilityOptions;
import org.apache.flink.runtime.leaderelection.LeaderContender;
import org.apache.flink.runtime.leaderelection.LeaderElectionService;
import org.apache.flink.runtime.leaderretrieval.LeaderRetrievalListener;
import org.apache.flink.runtime.util.ZooKeeperUtils;
import org.apache.flink.runtime.zookeeper.ZooKeeperStateHandleStore;
import org.apache.flink.shaded.curator4.org.apache.curator.framework.CuratorFramework;
import org.apache.flink.shaded.zookeeper3.org.apache.zookeeper.KeeperException;

/**
 * A JobManager or a TaskManager, reduced to its use of Flink's high-availability services. The
 * leading JobManager stores checkpoints, and the TaskManager follows the leader. A line that starts
 * with "violation:" reports a broken guarantee.
 * Usage: Manager SERVERS NAME STORAGE_DIRECTORY
 */
class Manager implements LeaderContender, LeaderRetrievalListener {
    private static final String ELECTION = "/job";
    private static final String CHECKPOINTS = "/checkpoints";
    private static final long CHECKPOINT_INTERVAL_MS = 5_000;
    private static final int LEADERLESS_CHECKS_MAX = 30;

    private final Configuration configuration = new Configuration();
    private final String name;
    private final CuratorFramework client;
    private LeaderElectionService election;
    private volatile UUID term;
    private volatile String leader;

    private Manager(String servers, String name, String storage) {
        this.name = name;
        configuration.set(HighAvailabilityOptions.HA_ZOOKEEPER_QUORUM, servers);
        configuration.set(HighAvailabilityOptions.HA_STORAGE_PATH, "file://" + storage);
        client = ZooKeeperUtils.startCuratorFramework(configuration);
    }

    public static void main(String[] arguments) {
        try {
            String storage = new File(arguments[2]).getAbsolutePath();
            var manager = new Manager(arguments[0], arguments[1], storage);
            if (manager.name.startsWith("jobmanager")) {
                manager.runJobManager();
            } else {
                manager.runTaskManager();
            }
        } catch (Exception error) {
            fail(error);
        }
    }

    private static void fail(Exception error) {
        error.printStackTrace();
        System.exit(1);
    }

    private void runJobManager() throws Exception {
        ZooKeeperStateHandleStore<String> store = ZooKeeperUtils.createZooKeeperStateHandleStore(
                client, CHECKPOINTS,
                ZooKeeperUtils.createFileSystemStateStorage(configuration, "checkpoint"));
        election = ZooKeeperUtils.createLeaderElectionService(client, configuration, ELECTION);
        election.start(this);
        while (true) {
            Thread.sleep(CHECKPOINT_INTERVAL_MS);
            UUID current = term;
            try {
                if (current != null && election.hasLeadership(current)) {
                    verifyCheckpoints(store);
                    takeCheckpoint(store);
                } else {
                    store.releaseAll();
                }
            } catch (Exception error) {
                System.out.println("checkpoint failed: " + error);
            }
        }
    }

    /** Reads every checkpoint that ZooKeeper lists, as the job's recovery would. */
    private void verifyCheckpoints(ZooKeeperStateHandleStore<String> store) throws Exception {
        for (var checkpoint : store.getAllAndLock()) {
            try {
                checkpoint.f0.retrieveState();
            } catch (FileNotFoundException error) {
                // Another leader may have removed the checkpoint since the listing.
                if (client.checkExists().forPath(CHECKPOINTS + checkpoint.f1) != null) {
                    System.out.println("violation: a listed checkpoint has no file");
                }
            }
        }
    }

    /** Adds a checkpoint, and then removes the earlier ones. */
    private void takeCheckpoint(ZooKeeperStateHandleStore<String> store) throws Exception {
        var earlier = client.getChildren().forPath(CHECKPOINTS);
        store.addAndLock("/" + UUID.randomUUID(), "state of " + name);
        System.out.println("completed a checkpoint");
        for (String checkpoint : earlier) {
            store.releaseAndTryRemove("/" + checkpoint);
        }
    }

    private void runTaskManager() throws Exception {
        ZooKeeperUtils.createLeaderRetrievalService(client, configuration, ELECTION).start(this);
        // The count of checks, unlike a duration, is not affected by a pause or a clock jump.
        for (int leaderless = 0; ; Thread.sleep(1_000)) {
            leaderless = leader == null && isLeaderPublished() ? leaderless + 1 : 0;
            if (leaderless == LEADERLESS_CHECKS_MAX) {
                System.out.println("violation: the TaskManager does not learn the leader");
            }
        }
    }

    private boolean isLeaderPublished() throws Exception {
        try {
            return client.getData().forPath("/leader" + ELECTION).length > 0;
        } catch (KeeperException error) {
            return false;
        }
    }

    @Override
    public void grantLeadership(UUID granted) {
        System.out.println("leads");
        term = granted;
        election.confirmLeadership(granted, name);
    }

    @Override
    public void revokeLeadership() {
        term = null;
        System.out.println("stops leading");
    }

    @Override
    public void notifyLeaderAddress(String address, UUID leaderTerm) {
        leader = address;
        System.out.println("the leader is " + address);
    }

    /** Exits, as Flink's fatal error handler does. */
    @Override
    public void handleError(Exception error) {
        fail(error);
    }
}
