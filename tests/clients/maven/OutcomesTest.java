import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import zabsim.Host;
import zabsim.ZabsimTest;

/** How a host's result becomes the test's. A name starts with "broken", "skipped" or "passes". */
class OutcomesTest {
    static class Verifier implements AfterEachCallback {
        @Override
        public void afterEach(ExtensionContext context) {
            assert System.getProperty("zabsim.host") == null : "verified on the host";
        }
    }

    /** Lets the runs of a test share files. */
    private static final String SHARED = "copy_on_write = false";
    private static final long STATIC_VALUE = new Random().nextLong();

    private long teardownMillis;

    @AfterEach
    void tearDown() throws InterruptedException {
        Thread.sleep(teardownMillis);
    }

    @ZabsimTest(faults = "calm", duration = "2s", seeds = 1)
    void skippedWhileAnotherHostWaits(Host host) throws InterruptedException {
        assumeTrue(host.getIndex() == 1, "needs a \"GPU\"");
        Thread.sleep(999_000);
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 4, program = SHARED)
    void passesWithOneSkippedSeed() throws Exception {
        assumeTrue(!isFirstSeed("skipped"));
    }

    private static boolean isFirstSeed(String link) throws Exception {
        Path token = Path.of(UUID.randomUUID().toString());
        try {
            Files.createSymbolicLink(outside(link), token);
        } catch (FileAlreadyExistsException laterRun) {
            // The link identifies the first seed.
        }
        return Files.readSymbolicLink(outside(link)).equals(token);
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 4, program = SHARED)
    void passesWithNewRandomValuesInEachSeed() throws Exception {
        for (Object value : List.of(STATIC_VALUE, Math.random(), UUID.randomUUID(),
                ThreadLocalRandom.current().nextLong(), new SplittableRandom().nextInt())) {
            Files.createFile(outside("value" + value));
        }
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 2, program = SHARED)
    void brokenOnlyOnce() throws Exception {
        assert !outside("failed").toFile().mkdir() : "only once";
    }

    /** Returns a path that all runs share. */
    private static Path outside(String name) throws Exception {
        return Path.of(OutcomesTest.class.getResource("OutcomesTest.class").toURI())
            .getParent().resolveSibling(name);
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, program = SHARED)
    void failsOnlyInACampaign() throws Exception {
        if (!isFirstSeed("declared")) {
            fail("a later seed");
        }
    }

    @ZabsimTest(faults = "calm", duration = "2s", seeds = 1)
    void brokenByClaimsBeforeASkip(Host host) throws InterruptedException {
        host.claim("lock");
        Thread.sleep(1000);
        assumeTrue(false);
    }

    @ZabsimTest(faults = "calm", duration = "2s", seeds = 1)
    void brokenAfterAnotherHostSkips(Host host) throws InterruptedException {
        assumeTrue(host.getIndex() == 2);
        Thread.sleep(1000);
        fail("after the skip");
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, mustFinish = false)
    void brokenBeforeATeardownThatHangs() {
        teardownMillis = 999_000;
        fail("before the teardown");
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1)
    @ExtendWith(Verifier.class)
    void brokenByAnExtension() {}

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, files = "src/main")
    void brokenByAnUnlistedFile() throws Exception {
        Files.readString(Path.of("src/main/java/Lock.java"));
        Files.readString(Path.of("build.gradle"));
    }

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1,
        program = "files = { own = 'text' }")
    void passesWithTheProgramsFiles() throws Exception {
        Files.readString(Path.of("own"));
    }
}
