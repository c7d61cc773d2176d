import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.ConnectException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import zabsim.Host;
import zabsim.Regressions;
import zabsim.ZabsimCluster;
import zabsim.ZabsimExtension;
import zabsim.ZabsimTest;
import zabsim.curator.TestingServer;

/** Tests of the Maven artifact. Only those whose names start with "throws" must fail. */
class IntegrationTest {
    private static final CyclicBarrier BOTH_RUNNING = new CyclicBarrier(2);
    private static final Set<String> ENSEMBLES = ConcurrentHashMap.newKeySet();

    private String state = "not prepared";

    @BeforeEach
    void prepare() {
        state = "prepared";
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1)
    void throwsOnItsHost(Host host) {
        throw new IllegalStateException("host " + host.getIndex() + " is " + state);
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, program = "user = 7")
    void throwsInAnotherThread() throws InterruptedException {
        long user = new com.sun.security.auth.module.UnixSystem().getUid();
        Thread thread = new Thread(() -> {
            throw new AssertionError("thread of user " + user);
        });
        thread.start();
        thread.join();
    }

    @RepeatedTest(2)
    @Execution(ExecutionMode.CONCURRENT)
    @ExtendWith(ZabsimExtension.class)
    void concurrentTestsGetSeparateEnsembles(ZabsimCluster cluster) throws Exception {
        assertTrue(ENSEMBLES.add(cluster.getConnectString()));
        BOTH_RUNNING.await(120, TimeUnit.SECONDS);
    }

    @Test
    void aServerKeepsItsDataUntilItIsClosed() throws Exception {
        int port;
        try (var server = new TestingServer(); var client = connect(server)) {
            port = server.getPort();
            client.create().forPath("/kept", new byte[] {7});
            server.stop();
            assertThrows(ConnectException.class, () -> new Socket("127.0.0.1", port).close());
            server.restart();
            assertEquals(7, client.getData().forPath("/kept")[0]);
        }
        try (var server = new TestingServer(port); var client = connect(server)) {
            assertNull(client.checkExists().forPath("/kept"));
        }
    }

    @Test
    void aRegressionFailsUntilItIsFixed(@TempDir Path directory) throws Exception {
        String scenario = "name = 'bug'\nseed = 1\nduration = '1s'\n";
        Files.writeString(directory.resolve("bug.toml"), scenario + "bugs = ['fear#5']");
        var error = assertThrows(AssertionError.class, () -> Regressions.verify("" + directory));
        assertTrue(error.getMessage().contains("NOT FIXED"), error.getMessage());
        Files.writeString(directory.resolve("bug.toml"), scenario);
        Regressions.verify(directory.toString());
    }

    private static CuratorFramework connect(TestingServer server) {
        var retry = new RetryNTimes(10, 200);
        var client = CuratorFrameworkFactory.newClient(server.getConnectString(), retry);
        client.start();
        return client;
    }
}
