import java.time.Duration;
import org.junit.jupiter.api.Test;
import zabsim.Host;
import zabsim.Regressions;
import zabsim.ZabsimTest;
import zabsim.ZabsimTest.Held;
import zabsim.ZabsimTest.Role;

/** Tests of claim options, roles and regressions. */
class Abilities {
    static final String PAUSE =
        "strict = false\n[[fault]]\nat = '1s'\ndo = { client_pause = 'host-1' }\nfor = '2s'";
    static final String EXPECT = "expect = [{ prints = '^published' }]";

    /** The first host releases its claim one second after its pause. */
    static void handOver(Host host, int graceMillis) throws InterruptedException {
        Thread.sleep(host.getIndex() == 2 ? 2000 : 0);
        var claim = host.claim("leader", Duration.ofMillis(graceMillis));
        Thread.sleep(4000);
        claim.close();
    }

    @ZabsimTest(servers = 0, seeds = 1, faults = "calm", duration = "5s", scenario = PAUSE)
    void longGrace(Host host) throws InterruptedException {
        handOver(host, 1500);
    }

    @ZabsimTest(servers = 0, seeds = 1, faults = "calm", duration = "5s", scenario = PAUSE)
    void shortGrace(Host host) throws InterruptedException {
        handOver(host, 500);
    }

    @ZabsimTest(hosts = 1, servers = 0, seeds = 1, faults = "calm", duration = "1s",
        roles = @Role(name = "publisher", program = EXPECT),
        held = @Held(what = "leader", within = "2s"))
    void rightRole(Host host) throws InterruptedException {
        if (host.getRole().equals("publisher")) {
            System.out.println("published");
            host.claim("leader");
            Thread.sleep(999_000);
        }
    }

    @ZabsimTest(hosts = 1, servers = 0, seeds = 1, faults = "calm", duration = "1s",
        roles = @Role(name = "publisher"), program = EXPECT)
    void wrongRole(Host host) throws InterruptedException {
        rightRole(host);
    }

    @ZabsimTest(hosts = 1, servers = 0, seeds = 1, faults = "calm", duration = "1s",
        held = @Held(what = "leader", within = "2s"))
    void noHolder(Host host) {}

    @Test
    void regressions() throws Exception {
        Regressions.verify("scenarios/regressions");
    }
}
