import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Storefronts register for discovery, and quote prices from a price list that they watch and
 * sometimes replace. The bugs have different symptoms.
 *
 * <p>Bug A: {@code register} accepts any existing node. After a quick restart, the node belongs to
 * the previous process's session, and disappears when that session expires.
 *
 * <p>Bug B: {@code onStateChange} assumes that watches survive every reconnection. After a session
 * expiry, the storefront keeps an old price list.
 */
class Storefront {
    static final String BUGS = System.getenv().getOrDefault("BUGS", "");
    static final Logger LOG = LoggerFactory.getLogger(Storefront.class);
    static final String PRICES = "/prices";
    static final List<String> PRODUCTS = List.of("kettle", "lamp", "backpack", "monitor", "desk");

    final CuratorFramework client;
    final String registration;
    final AtomicBoolean needsRegistration = new AtomicBoolean(true);
    final AtomicBoolean needsPrices = new AtomicBoolean(true);
    final Watcher priceWatcher = event -> {
        if (event.getType() != Watcher.Event.EventType.None) needsPrices.set(true);
    };
    String priceList = "none";

    Storefront(String servers, String name) {
        client = CuratorFrameworkFactory.newClient(servers, 6000, 2000, new RetryOneTime(200));
        registration = "/storefronts/" + name;
    }

    void onStateChange(CuratorFramework source, ConnectionState state) {
        if (state != ConnectionState.RECONNECTED) return;
        needsRegistration.set(true);
        if (!BUGS.contains("B")) needsPrices.set(true);
    }

    /** Returns false if the caller must try again later. */
    boolean register() throws Exception {
        try {
            client.create().creatingParentsIfNeeded().withMode(CreateMode.EPHEMERAL)
                    .forPath(registration, new byte[0]);
        } catch (KeeperException.NodeExistsException exists) {
            if (!BUGS.contains("A") && !ownsRegistration()) return false;
        }
        LOG.info("Registered at {}", registration);
        return true;
    }

    boolean ownsRegistration() throws Exception {
        var stat = client.checkExists().forPath(registration);
        long session = client.getZookeeperClient().getZooKeeper().getSessionId();
        return stat != null && stat.getEphemeralOwner() == session;
    }

    boolean loadPrices() throws Exception {
        priceList = new String(client.getData().usingWatcher(priceWatcher).forPath(PRICES), UTF_8);
        LOG.info("Using price list {}", priceList);
        return true;
    }

    boolean publishPrices() throws Exception {
        String revision = "pl-" + UUID.randomUUID().toString().substring(0, 8);
        client.create().orSetData().forPath(PRICES, revision.getBytes(UTF_8));
        LOG.info("Published revision {} with {} changes", revision,
                ThreadLocalRandom.current().nextInt(1, 40));
        return true;
    }

    void quote() {
        var random = ThreadLocalRandom.current();
        LOG.info("Quoted {} x {} from {} [requestId={}, {} ms]", random.nextInt(1, 5),
                PRODUCTS.get(random.nextInt(PRODUCTS.size())), priceList, UUID.randomUUID(),
                random.nextInt(2, 60));
    }

    /** Runs a task if it is due, and leaves it due unless it succeeds. */
    static void runIfDue(String task, AtomicBoolean isDue, Callable<Boolean> action) {
        if (!isDue.getAndSet(false)) return;
        try {
            if (action.call()) return;
        } catch (Exception error) {
            LOG.warn("Task {} failed: {}", task, error.toString());
        }
        isDue.set(true);
    }

    void run() throws InterruptedException {
        client.getConnectionStateListenable().addListener(this::onStateChange);
        client.start();
        var needsPublication = new AtomicBoolean();
        for (int round = 0; ; round++) {
            if (round % 6 == 0) needsPublication.set(true);
            runIfDue("register", needsRegistration, this::register);
            runIfDue("publish-prices", needsPublication, this::publishPrices);
            runIfDue("load-prices", needsPrices, this::loadPrices);
            if (ThreadLocalRandom.current().nextBoolean()) quote();
            Thread.sleep(1000);
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        new Storefront(arguments[0], arguments[1]).run();
    }
}
