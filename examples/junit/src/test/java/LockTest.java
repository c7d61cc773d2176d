import zabsim.Host;
import zabsim.ZabsimTest;

class LockTest {
    @ZabsimTest(hosts = 2, duration = "30s", mustFinish = false)
    void oneHolderAtATime(Host host) throws Exception {
        while (true) {
            try (var lock = new Lock(host.getConnectString())) {
                if (lock.tryAcquire()) {
                    var claim = host.claim("lock");
                    lock.hold(20);
                    claim.close();
                }
            }
            Thread.sleep(2000);
        }
    }
}
