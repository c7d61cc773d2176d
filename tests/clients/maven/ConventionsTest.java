import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.DisabledIfSystemProperty;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import zabsim.Host;
import zabsim.ZabsimExtension;
import zabsim.ZabsimTest;

/** Standard JUnit features on a host. They share one test, because each run starts a JVM. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@ExtendWith(ZabsimExtension.class)
class ConventionsTest {
    private String calls = "";

    @BeforeAll
    void beforeAll() {
        calls += "all";
    }

    @BeforeEach
    void beforeEach(Host host, TestInfo test) {
        calls += " " + test.getTestMethod().get().getName() + host.getIndex();
    }

    @AfterEach
    void afterEach() {
        calls += " after";
    }

    @AfterAll
    void afterAll() {
        boolean isOnHost = System.getProperty("zabsim.host") != null;
        assertEquals(isOnHost ? "all nested1 test after" : "all", calls);
    }

    @Nested
    class Inner {
        /** Neither the timeout nor the condition may apply on the host. */
        @ZabsimTest(hosts = 1, servers = 1, faults = "calm", duration = "100s", seeds = 1)
        @Timeout(120)
        @DisabledIfSystemProperty(named = "zabsim.host", matches = "1")
        void nested(@TempDir Path temporary) throws Exception {
            calls += " test";
            assertTrue(Files.readString(Path.of("pom.xml")).contains("zabsim-junit"));
            // Later builds fail if this changes the project's file.
            Files.writeString(Path.of("pom.xml"), "overwritten");
            Files.createFile(temporary.resolve("file"));
            Thread.sleep(121_000);
        }
    }
}
