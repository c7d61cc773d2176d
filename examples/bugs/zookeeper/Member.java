import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.channels.SocketChannel;
import java.util.ArrayList;
import java.util.List;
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
    private final String servers;

    private Member(String servers) throws IOException {
        this.servers = servers;
        client = new ZooKeeper(servers, SESSION_TIMEOUT_MS, events::add);
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        while (true) {
            new Member(arguments[0]).runSession();
        }
    }

    private void runSession() throws IOException, InterruptedException {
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

    /**
     * Counts polls instead of reading a clock, so that a pause does not count as waiting. The
     * client restarts its timer with each TCP connection, even to a server without a quorum.
     */
    private KeeperState awaitReconnectionOrExpiry() throws IOException, InterruptedException {
        for (int waitedMs = 0; waitedMs < 2 * SESSION_TIMEOUT_MS; waitedMs += POLL_MS) {
            List<SocketChannel> probes = startProbes();
            WatchedEvent event = events.poll(POLL_MS, MILLISECONDS);
            for (SocketChannel probe : probes) {
                try (probe) {
                    waitedMs = probe.finishConnect() ? 0 : waitedMs;
                } catch (IOException refused) {
                    // This server is unreachable too.
                }
            }
            if (event != null) {
                return event.getState();
            }
        }
        System.out.println("violation: no expiry after two session timeouts without a connection");
        return events.take().getState();
    }

    private List<SocketChannel> startProbes() throws IOException {
        List<SocketChannel> probes = new ArrayList<>();
        for (String server : servers.split(",")) {
            String[] parts = server.split(":");
            SocketChannel probe = SocketChannel.open();
            probe.configureBlocking(false);
            probe.connect(new InetSocketAddress(parts[0], Integer.parseInt(parts[1])));
            probes.add(probe);
        }
        return probes;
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
