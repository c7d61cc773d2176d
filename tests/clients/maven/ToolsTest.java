import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.mockito.Mockito.when;

import java.util.function.Supplier;
import org.junit.jupiter.api.extension.ExtendWith;
import org.mockito.Mock;
import org.mockito.junit.jupiter.MockitoExtension;
import zabsim.Host;
import zabsim.ZabsimTest;

/** Mockito on a host that never exits, whose use of the lock must appear in JaCoCo's report. */
@ExtendWith(MockitoExtension.class)
class ToolsTest {
    @Mock Supplier<String> field;

    @ZabsimTest(hosts = 1, faults = "calm", duration = "2s", seeds = 1, mustFinish = false)
    void mocksAndLocks(Host host) throws Exception {
        when(field.get()).thenReturn("mocked");
        assertEquals("mocked", field.get());
        assertTrue(new Lock(host.getConnectString()).tryAcquire());
        host.claim("lock");
        Thread.sleep(999_000);
    }
}
