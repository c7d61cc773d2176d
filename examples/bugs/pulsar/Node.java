import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static java.util.stream.Collectors.joining;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import org.apache.pulsar.metadata.api.MetadataSerde;
import org.apache.pulsar.metadata.api.MetadataStoreConfig;
import org.apache.pulsar.metadata.api.Stat;
import org.apache.pulsar.metadata.api.coordination.CoordinationService;
import org.apache.pulsar.metadata.api.coordination.LeaderElection;
import org.apache.pulsar.metadata.api.coordination.LeaderElectionState;
import org.apache.pulsar.metadata.api.coordination.ResourceLock;
import org.apache.pulsar.metadata.api.extended.MetadataStoreExtended;
import org.apache.pulsar.metadata.api.extended.SessionEvent;
import org.apache.pulsar.metadata.bookkeeper.PulsarRegistrationClient;
import org.apache.pulsar.metadata.coordination.impl.CoordinationServiceImpl;

/**
 * A broker or a bookie, reduced to its use of Pulsar's metadata store. Brokers elect a leader,
 * compete for a bundle of topics and follow the list of bookies. A line that starts with
 * "violation:" reports a broken guarantee.
 * Usage: Node SERVERS NAME
 */
class Node {
    private static final String LEADER = "/loadbalance/leader";
    private static final String BUNDLE = "/namespace/public/default/bundle";
    private static final String LEDGERS = "/ledgers";
    private static final int TIMEOUT_S = 30;

    private final String name;
    private final MetadataStoreExtended store;
    private final CoordinationService coordination;
    private final Transient idleLeader = new Transient("the elected broker does not lead");
    private final Transient secondOwner = new Transient("two brokers own the bundle");
    private final Transient noRecovery = new Transient("the store works but stays in SessionLost");
    private ResourceLock<String> ownership;
    private volatile boolean sessionLost;

    private Node(String servers, String name) throws Exception {
        this.name = name;
        store = MetadataStoreExtended.create(servers, MetadataStoreConfig.builder().build());
        coordination = new CoordinationServiceImpl(store);
        store.registerSessionListener(event -> {
            if (event == SessionEvent.SessionLost || event == SessionEvent.SessionReestablished) {
                sessionLost = event == SessionEvent.SessionLost;
            }
        });
    }

    public static void main(String[] arguments) {
        try {
            var node = new Node(arguments[0], arguments[1]);
            if (node.name.startsWith("broker")) {
                node.runBroker();
            } else {
                node.runBookie();
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
        System.exit(1); // The store's threads would keep the process alive.
    }

    /** Registers the bookie, and returns when it loses the registration. */
    private void runBookie() throws Exception {
        coordination.getLockManager(new NoDetails())
                .acquireLock(LEDGERS + "/available/" + name + ":3181", "")
                .get(TIMEOUT_S, SECONDS).getLockExpiredFuture().get();
    }

    private void runBroker() throws Exception {
        new PulsarRegistrationClient(store, LEDGERS).watchWritableBookies(bookies ->
                System.out.println(bookies.getValue().stream().map(Object::toString)
                        .collect(joining(" ", "bookies [", "]"))))
                .get(TIMEOUT_S, SECONDS);
        var election = coordination.getLeaderElection(String.class, LEADER,
                state -> System.out.println("election: " + state));
        election.elect(name).get(TIMEOUT_S, SECONDS);
        while (true) {
            try {
                balanceLoad(election);
                serveBundle();
                noRecovery.observe(sessionLost);
            } catch (ExecutionException | TimeoutException error) {
                System.out.println("retrying after: " + error);
            }
            Thread.sleep(2_000);
        }
    }

    private void balanceLoad(LeaderElection<String> election) throws Exception {
        boolean elected = name.equals(readOwner(LEADER));
        var state = election.getState();
        idleLeader.observe(elected && state == LeaderElectionState.Following);
        if (state == LeaderElectionState.Leading) {
            System.out.println("balances the load");
        }
    }

    /** Takes the bundle if it has no owner, as a topic lookup does. */
    private void serveBundle() throws Exception {
        String owner = readOwner(BUNDLE);
        boolean owns = ownership != null && !ownership.getLockExpiredFuture().isDone();
        // The store revalidates its locks only when it has reestablished the session.
        secondOwner.observe(!sessionLost && owns && owner != null && !owner.equals(name));
        if (owns) {
            System.out.println("serves the bundle");
        } else if (owner == null || owner.equals(name)) {
            ownership = coordination.getLockManager(String.class).acquireLock(BUNDLE, name).get();
        }
    }

    /** Returns the broker that the node names, or null without a node. It bypasses the caches. */
    private String readOwner(String path) throws Exception {
        return store.get(path).get(TIMEOUT_S, SECONDS)
                .map(node -> new String(node.getValue(), UTF_8).replace("\"", "")).orElse(null);
    }

    /** The format of a bookie that publishes only its address, which is the node's name. */
    private static class NoDetails implements MetadataSerde<String> {
        @Override
        public byte[] serialize(String path, String value) {
            return new byte[0];
        }

        @Override
        public String deserialize(String path, byte[] content, Stat stat) {
            return "";
        }
    }

    /** A state that must end. It counts observations, so a pause or clock jump has no effect. */
    private static class Transient {
        private static final int OBSERVATIONS_MAX = 15;

        private final String violation;
        private int count;

        Transient(String violation) {
            this.violation = violation;
        }

        void observe(boolean present) {
            count = present ? count + 1 : 0;
            if (count == OBSERVATIONS_MAX) {
                System.out.println("violation: " + violation);
            }
        }
    }
}
