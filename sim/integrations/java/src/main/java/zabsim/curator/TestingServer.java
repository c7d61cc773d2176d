package zabsim.curator;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import org.apache.curator.test.InstanceSpec;
import zabsim.ZabsimCluster;

/** A simulated server with the methods of Curator's {@code TestingServer}. It runs in real time. */
public class TestingServer implements Closeable {
    private final InstanceSpec spec;
    private final TestingCluster cluster;

    /** Starts a server on a free port. */
    public TestingServer() throws Exception {
        this(-1, null, true);
    }

    /** Creates a server on a free port, and optionally starts it. */
    public TestingServer(boolean start) throws Exception {
        this(-1, null, start);
    }

    /** Starts a server on this port, or on a free one if the port is not positive. */
    public TestingServer(int port) throws Exception {
        this(port, null, true);
    }

    /** Creates a server on this port, and optionally starts it. */
    public TestingServer(int port, boolean start) throws Exception {
        this(port, null, start);
    }

    /** Starts a server that resumes the data of a stopped server with the same directory. */
    public TestingServer(int port, File tempDirectory) throws Exception {
        this(port, tempDirectory, true);
    }

    /** Like {@link #TestingServer(int, File)}, but optionally leaves the server stopped. */
    public TestingServer(int port, File tempDirectory, boolean start) throws Exception {
        this(new InstanceSpec(tempDirectory, port, 0, 0, true, -1), start);
    }

    /** Creates a server from a specification, and optionally starts it. */
    public TestingServer(InstanceSpec spec, boolean start) throws Exception {
        this.spec = spec.getPort() > 0 ? spec : withFreePort(spec);
        cluster = new TestingCluster(this.spec);
        if (start) {
            try {
                cluster.start();
            } catch (IOException cannotBind) {
                cluster.close();
                throw cannotBind;
            }
        }
    }

    private static InstanceSpec withFreePort(InstanceSpec spec) {
        return new InstanceSpec(spec.getDataDirectory(), -1, 0, 0,
            spec.deleteDataDirectoryOnClose(), spec.getServerId(), spec.getTickTime(),
            spec.getMaxClientCnxns(), spec.getCustomProperties(), spec.getHostname());
    }

    /** Returns the client port. */
    public int getPort() {
        return spec.getPort();
    }

    /** Returns the directory that identifies the server's data. The data itself is in memory. */
    public File getTempDirectory() {
        return spec.getDataDirectory();
    }

    /** Returns the connection string. */
    public String getConnectString() {
        return cluster.getConnectString();
    }

    /** Returns the started server's interface for faults and claims. */
    public ZabsimCluster zabsim() {
        return cluster.zabsim();
    }

    /** Starts the server unless it is running. */
    public void start() throws Exception {
        cluster.start();
    }

    /** Stops the server and keeps its data. */
    public void stop() throws IOException {
        cluster.stop();
    }

    /** Stops the server if it is running, and starts it with its data. */
    public void restart() throws Exception {
        cluster.restartServer(spec);
    }

    /** Stops the server and checks its history, like {@link TestingCluster#close}. */
    @Override
    public void close() throws IOException {
        cluster.close();
    }
}
