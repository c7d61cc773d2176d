import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.bookkeeper.client.BookKeeperAdmin;
import org.apache.bookkeeper.client.api.BKException;
import org.apache.bookkeeper.client.api.BookKeeper;
import org.apache.bookkeeper.client.api.LedgerEntries;
import org.apache.bookkeeper.client.api.LedgerEntry;
import org.apache.bookkeeper.client.api.LedgersIterator;
import org.apache.bookkeeper.client.api.ReadHandle;
import org.apache.bookkeeper.client.api.WriteHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;

/**
 * A writer that appends to ledgers, and a reader that takes each ledger over while it is open.
 *
 * <p>Usage: Ledgers ZOOKEEPER (format | write | recover | recover-without-fencing)
 */
public final class Ledgers {
    private static final byte[] PASSWORD = new byte[0];

    private Ledgers() {}

    public static void main(String[] arguments) throws Exception {
        String metadata = "zk+hierarchical://" + arguments[0].replace(',', ';') + "/ledgers";
        String command = arguments[1];
        if (command.equals("format")) {
            ServerConfiguration server = new ServerConfiguration().setMetadataServiceUri(metadata);
            System.exit(BookKeeperAdmin.initNewCluster(server) ? 0 : 1);
        }
        ClientConfiguration configuration = new ClientConfiguration();
        configuration.setMetadataServiceUri(metadata);
        Set<Long> recovered = new HashSet<>();
        try {
            BookKeeper client = BookKeeper.newBuilder(configuration).build();
            while (true) {
                try {
                    if (command.equals("write")) {
                        appendUntilFenced(client);
                    } else {
                        Thread.sleep(4000);
                        recoverNewLedgers(client, recovered, command.equals("recover"));
                    }
                } catch (BKException | IOException | ExecutionException error) {
                    System.out.println("retrying: " + error);
                    Thread.sleep(1000);
                }
            }
        } catch (Exception error) {
            // The client's threads would keep the JVM alive.
            error.printStackTrace();
            System.exit(1);
        }
    }

    /** Each entry goes to two of the three bookies, so the third can replace a failed one. */
    private static void appendUntilFenced(BookKeeper client) throws Exception {
        WriteHandle ledger = client.newCreateLedgerOp().withPassword(PASSWORD)
                .withEnsembleSize(2).withWriteQuorumSize(2).withAckQuorumSize(2).execute().get();
        for (long entry = 0; ; entry++) {
            String text = ledger.getId() + "/" + entry;
            ledger.append(text.getBytes(StandardCharsets.UTF_8));
            System.out.println("acknowledged " + text);
            Thread.sleep(250);
        }
    }

    private static void recoverNewLedgers(BookKeeper client, Set<Long> recovered, boolean fencing)
            throws Exception {
        LedgersIterator ids = client.newListLedgersOp().execute().get().iterator();
        while (ids.hasNext()) {
            long id = ids.next();
            if (!recovered.contains(id)) {
                printEntries(client.newOpenLedgerOp().withLedgerId(id).withPassword(PASSWORD)
                        .withRecovery(fencing).execute().get());
                recovered.add(id);
            }
        }
    }

    private static void printEntries(ReadHandle ledger) throws BKException, InterruptedException {
        try (ledger) {
            if (ledger.getLastAddConfirmed() < 0) {
                return;
            }
            try (LedgerEntries entries = ledger.read(0, ledger.getLastAddConfirmed())) {
                for (LedgerEntry entry : entries) {
                    String text = new String(entry.getEntryBytes(), StandardCharsets.UTF_8);
                    System.out.println("recovered " + text);
                }
            }
        }
    }
}
