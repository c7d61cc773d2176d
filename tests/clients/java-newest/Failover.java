import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Perms;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/** Tests the Java client's requests, watches and session across a restart of the servers. */
class Failover {
    public static void main(String[] arguments) throws Exception {
        BlockingQueue<WatchedEvent> events = new LinkedBlockingQueue<>();
        ZooKeeper client = new ZooKeeper(arguments[0], 20_000, events::add);
        await(events, KeeperState.SyncConnected);
        List<ACL> acl = Arrays.asList(new ACL(Perms.ALL, new Id("world", "anyone")));
        client.create("/member", new byte[] {1}, acl, CreateMode.EPHEMERAL);
        try {
            client.multi(List.of(
                    Op.create("/partial", null, acl, CreateMode.PERSISTENT),
                    Op.check("/member", 7)));
            throw new AssertionError("expected BadVersion from the multi");
        } catch (KeeperException.BadVersionException expected) {
            expect(client.exists("/partial", false) == null, "no effect of a failed multi");
        }
        client.addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE);

        String[] restart = Arrays.copyOfRange(arguments, 1, arguments.length);
        expect(new ProcessBuilder(restart).inheritIO().start().waitFor() == 0, "a restart");
        await(events, KeeperState.Disconnected);
        await(events, KeeperState.SyncConnected);
        expect(client.getEphemerals().equals(List.of("/member")), "the same session");
        client.setData("/member", new byte[] {2}, 0);
        expect(events.take().getType() == EventType.NodeDataChanged, "the restored watch to fire");
        client.close();
    }

    private static void await(BlockingQueue<WatchedEvent> events, KeeperState state)
            throws InterruptedException {
        KeeperState seen;
        do {
            seen = events.take().getState();
            expect(seen != KeeperState.Expired, "the session to survive");
        } while (seen != state);
    }

    private static void expect(boolean holds, String what) {
        if (!holds) {
            throw new AssertionError("expected " + what);
        }
    }
}
