import org.junit.jupiter.api.Assumptions;
import zabsim.Host;
import zabsim.ZabsimTest;

/** Tests that use only the released API. */
class Basics {
    @ZabsimTest(hosts = 1, servers = 0, seeds = 2, faults = "calm", duration = "1s")
    void passes(Host host) {}

    @ZabsimTest(hosts = 1, servers = 0, seeds = 2, faults = "calm", duration = "1s")
    void skips(Host host) {
        Assumptions.assumeTrue(false, "no GPU");
    }

    @ZabsimTest(hosts = 1, servers = 0, seeds = 2, faults = "calm", duration = "1s")
    void total(Host host) {
        int total = 20 + 11;
        assert total == 30 : "wrong total";
    }
}
