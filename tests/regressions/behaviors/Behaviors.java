import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Assumptions;
import zabsim.ZabsimTest;

/** The behaviors of test_front_ends.py, for JUnit. */
class Behaviors {
    private static boolean coin() throws IOException {
        try (InputStream random = new FileInputStream("/dev/urandom")) {
            return random.read() % 2 == 1;
        }
    }

    @ZabsimTest(seeds = 3, hosts = 1, servers = 1, faults = "calm", duration = "1s")
    void testPasses() {}

    @ZabsimTest(seeds = 3, hosts = 1, servers = 1, faults = "calm", duration = "1s",
        program = "[[program.claims]]\nwhat = 'x'\nfrom = '^a$'\nuntil = '^b$'")
    void testUntested() {}

    @ZabsimTest(seeds = 3, hosts = 1, servers = 1, faults = "calm", duration = "1s")
    void testSkips() {
        Assumptions.assumeTrue(false, "no GPU");
    }

    @ZabsimTest(seeds = 3, hosts = 1, servers = 1, faults = "calm", duration = "1s")
    void testMaySkip() throws IOException {
        Assumptions.assumeFalse(coin(), "no GPU");
    }

    @ZabsimTest(seeds = 3, hosts = 1, servers = 1, faults = "calm", duration = "1s")
    void testFails() throws IOException {
        Assertions.assertTrue(coin());
        throw new IllegalStateException("another failure");
    }

    @ZabsimTest(seeds = 3, hosts = 1, servers = 1, faults = "calm", duration = "1s",
        scenario = "extends = '{here}/accepted.toml'")
    void testAccepts() throws IOException {
        testFails();
    }
}
