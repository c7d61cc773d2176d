import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.fail;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import org.apache.zookeeper.ZooKeeper;
import zabsim.Host;
import zabsim.ZabsimTest;

/** Failures that no caller sees. Only the tests whose names start with "broken" must fail. */
class FalsePassTest {
    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1)
    void brokenByExit() {
        System.exit(0);
    }

    @ZabsimTest(hosts = 1, servers = 0, faults = "calm", duration = "2s", seeds = 1)
    void brokenByAnExitInAVirtualThread() throws InterruptedException {
        Thread.ofVirtual().start(() -> System.exit(0)).join();
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1)
    void brokenByHalt() {
        Runtime.getRuntime().halt(0);
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, mustFinish = false)
    void brokenInAWatcher(Host host) throws Exception {
        new ZooKeeper(host.getConnectString(), 5000, event -> assertEquals("other", "event"));
        Thread.sleep(999_000);
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1)
    void brokenInATask() {
        CompletableFuture.runAsync(() -> {
            assert false : "wrong task";
        }).exceptionally(ignored -> null).join();
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, mustFinish = false)
    void brokenByWaitingForever() throws InterruptedException {
        Thread.sleep(999_000);
    }

    @ZabsimTest(hosts = 1, servers = 0, seeds = 1)
    void brokenByEndingBeforeAnyFault() {}

    @ZabsimTest(hosts = 1, faults = "calm", duration = "4s", seeds = 1,
        scenario = "[[fault]]\nat = \"3s\"\ndo = { restart = \"host\" }")
    void expectedAssertionsAndARestart() throws Exception {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> Runtime.getRuntime().halt(0)));
        Executors.newSingleThreadExecutor().submit(() -> {
            assertThrows(AssertionError.class, () -> fail("expected"));
            try {
                fail("retried");
            } catch (AssertionError retried) {
                return;
            }
        }).get();
        Thread.sleep(4000);
    }
}
