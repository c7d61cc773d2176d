import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import java.io.IOException;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/**
 * Joins a group with ZooKeeper's own client, watches the members, and checks the session's life
 * cycle. Usage: Member SERVERS
 */
class Member {
    /** The client has no default. This is the timeout of ZooKeeper's command-line client. */
    private static final int SESSION_TIMEOUT_MS = 30_000;
    private static final int POLL_MS = 1_000;

    private final BlockingQueue<WatchedEvent> events = new LinkedBlockingQueue<>();
    private final ZooKeeper client;

    private Member(String servers) throws IOException {
        client = new ZooKeeper(servers, SESSION_TIMEOUT_MS, events::add);
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        while (true) {
            new Member(arguments[0]).runSession();
        }
    }

    private void runSession() throws InterruptedException {
        KeeperState state = events.take().getState();
        if (state == KeeperState.Expired) {
            System.out.println("violation: a session expired before it was established");
        }
        while (state != KeeperState.Expired) {
            if (state == KeeperState.SyncConnected) {
                refresh();
                state = events.take().getState();
            } else {
                state = awaitReconnectionOrExpiry();
            }
        }
        System.out.println("session expired");
        client.close();
    }

    /** Counts polls instead of reading a clock, so that a pause does not count as waiting. */
    private KeeperState awaitReconnectionOrExpiry() throws InterruptedException {
        for (int waitedMs = 0; waitedMs < 2 * SESSION_TIMEOUT_MS; waitedMs += POLL_MS) {
            WatchedEvent event = events.poll(POLL_MS, MILLISECONDS);
            if (event != null) {
                return event.getState();
            }
        }
        System.out.println("violation: no expiry after two session timeouts without a connection");
        return events.take().getState();
    }

    private void refresh() throws InterruptedException {
        try {
            ensure("/members", CreateMode.PERSISTENT);
            ensure("/members/" + client.getSessionId(), CreateMode.EPHEMERAL);
            System.out.println("members " + client.getChildren("/members", true));
        } catch (KeeperException error) {
            System.out.println("retrying after the next event: " + error.getMessage());
        }
    }

    private void ensure(String path, CreateMode mode) throws KeeperException, InterruptedException {
        try {
            client.create(path, new byte[0], OPEN_ACL_UNSAFE, mode);
        } catch (KeeperException.NodeExistsException expected) {
            // Another member or an earlier attempt created it.
        }
    }
}
