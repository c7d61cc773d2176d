package zabsim.curator;

import java.io.Closeable;
import java.io.IOException;
import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.curator.test.DirectoryUtils;
import org.apache.curator.test.InstanceSpec;
import org.apache.zookeeper.ZooKeeper;
import zabsim.ZabsimCluster;

/**
 * A simulated ensemble with the methods of Curator's {@code TestingCluster}, except for {@code
 * getServers}. It runs in real time, and needs {@code curator-test} for {@link InstanceSpec}.
 */
public class TestingCluster implements Closeable {
    private final List<InstanceSpec> specs;
    private Ensemble ensemble;
    private boolean isClosed;

    /** Creates a stopped ensemble with this number of servers, on free ports. */
    public TestingCluster(int instanceQty) {
        this(Stream.generate(InstanceSpec::newInstanceSpec).limit(instanceQty).toList());
    }

    /** Creates a stopped ensemble. The first server's settings apply to all servers. */
    public TestingCluster(InstanceSpec... specs) {
        this(List.of(specs));
    }

    /** Creates a stopped ensemble. The first server's settings apply to all servers. */
    public TestingCluster(Collection<InstanceSpec> specs) {
        if (specs.isEmpty()) {
            throw new IllegalArgumentException("an ensemble needs at least one server");
        }
        this.specs = List.copyOf(specs);
    }

    /** Creates a stopped ensemble from each server's peers, which must be all of the servers. */
    public TestingCluster(Map<InstanceSpec, Collection<InstanceSpec>> specs) {
        this(specs.keySet());
        for (Collection<InstanceSpec> peers : specs.values()) {
            if (!peers.containsAll(this.specs) || !this.specs.containsAll(peers)) {
                throw new IllegalArgumentException("each server must list all servers as peers");
            }
        }
    }

    /** Returns the specifications of this number of servers, each with its peers. */
    public static Map<InstanceSpec, Collection<InstanceSpec>> makeSpecs(int instanceQty) {
        return makeSpecs(instanceQty, true);
    }

    /** Like {@link #makeSpecs(int)}, but optionally continues the numbering of server IDs. */
    public static Map<InstanceSpec, Collection<InstanceSpec>> makeSpecs(
            int instanceQty, boolean resetServerIds) {
        return org.apache.curator.test.TestingCluster.makeSpecs(instanceQty, resetServerIds);
    }

    /** Returns the servers' specifications. */
    public Collection<InstanceSpec> getInstances() {
        return new ArrayList<>(specs);
    }

    /** Returns the connection string, which is valid before the ensemble starts. */
    public String getConnectString() {
        return specs.stream().map(Ensemble::address).collect(Collectors.joining(","));
    }

    /** Returns the started ensemble's interface for faults and claims. */
    public synchronized ZabsimCluster zabsim() {
        if (ensemble == null || isClosed) {
            throw new IllegalStateException("the ensemble is not running: call start() first");
        }
        return ensemble.cluster();
    }

    /** Starts all servers that are not running. */
    public synchronized void start() throws Exception {
        for (InstanceSpec spec : specs) {
            open().start(spec);
        }
    }

    private Ensemble open() throws IOException {
        if (isClosed) {
            throw new IllegalStateException("cannot start a closed server");
        }
        if (ensemble == null) {
            ensemble = Ensemble.of(specs);
        }
        return ensemble;
    }

    /** Stops all servers and keeps their data. */
    public synchronized void stop() throws IOException {
        for (InstanceSpec spec : specs) {
            stop(spec);
        }
    }

    private void stop(InstanceSpec spec) throws IOException {
        if (ensemble != null && !isClosed) {
            ensemble.stop(spec);
        }
    }

    /** Stops one server. Returns false if it is not a member. */
    public synchronized boolean killServer(InstanceSpec instance) throws Exception {
        int index = specs.indexOf(instance);
        if (index >= 0) {
            stop(specs.get(index));
        }
        return index >= 0;
    }

    /** Stops one server if it is running, and starts it. Returns false if it is not a member. */
    public synchronized boolean restartServer(InstanceSpec instance) throws Exception {
        boolean isMember = killServer(instance);
        if (isMember) {
            open().start(specs.get(specs.indexOf(instance)));
        }
        return isMember;
    }

    /** Returns the server to which the client is connected, or null if there is none. */
    public InstanceSpec findConnectionInstance(ZooKeeper client) throws Exception {
        Method remoteAddress = ZooKeeper.class.getDeclaredMethod("testableRemoteSocketAddress");
        remoteAddress.setAccessible(true);
        if (remoteAddress.invoke(client) instanceof InetSocketAddress remote) {
            return specs.stream().filter(spec -> spec.getPort() == remote.getPort())
                .findFirst().orElse(null);
        }
        return null;
    }

    /**
     * Stops all servers and discards their data.
     *
     * @throws ZabsimCluster.Violation if a response violated a guarantee, or claims overlapped
     */
    @Override
    public synchronized void close() throws IOException {
        if (isClosed) {
            return;
        }
        stop();
        isClosed = true;
        for (InstanceSpec spec : specs) {
            if (spec.deleteDataDirectoryOnClose() && spec.getDataDirectory().exists()) {
                DirectoryUtils.deleteRecursively(spec.getDataDirectory());
            }
        }
        if (ensemble != null) {
            ensemble.closeIfStopped();
        }
    }
}
