import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.bookkeeper.client.BKException;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.BookKeeper.DigestType;
import org.apache.bookkeeper.client.BookKeeperAdmin;
import org.apache.bookkeeper.client.LedgerHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.proto.BookieServer;

/**
 * A log that consists of consecutive ledgers. The writer starts a new ledger every ten seconds, and
 * the reader tails each ledger until it is closed. A line that starts with "violation:" reports a
 * broken guarantee.
 * Usage: Log SERVERS (bookie | writer | reader)
 */
class Log {
    private static final byte[] PASSWORD = {};
    private static final int ENTRIES_PER_LEDGER = 10;
    private static final int STALE_CHECKS_MAX = 30;

    private final BookKeeper client;

    private Log(String servers) throws Exception {
        client = new BookKeeper(new ClientConfiguration().setZkServers(servers));
    }

    public static void main(String[] arguments) {
        try {
            switch (arguments[1]) {
                case "bookie" -> runBookie(arguments[0]);
                case "writer" -> new Log(arguments[0]).write();
                default -> new Log(arguments[0]).read();
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
        System.exit(1); // The client's threads would keep the process alive.
    }

    private static void runBookie(String servers) throws Exception {
        var configuration = new ServerConfiguration().setJournalDirName("journal")
                .setLedgerDirNames(new String[] {"ledgers"});
        configuration.setZkServers(servers);
        // Without `force`, this keeps the metadata of an existing cluster.
        BookKeeperAdmin.format(new ClientConfiguration(configuration), false, false);
        var server = new BookieServer(configuration);
        server.start();
        System.out.println("bookie started");
        server.join();
    }

    /** Closes the ledgers that an earlier writer left open, and then appends to the log. */
    private void write() throws Exception {
        for (long id : new BookKeeperAdmin(client).listLedgers()) {
            client.openLedger(id, DigestType.CRC32, PASSWORD).close();
        }
        while (true) {
            var ledger = client.createLedger(1, 1, DigestType.CRC32, PASSWORD);
            for (int entry = 0; entry < ENTRIES_PER_LEDGER; entry++) {
                ledger.addEntry(("entry " + entry).getBytes(UTF_8));
                Thread.sleep(1_000);
            }
            ledger.close();
        }
    }

    /** Tails the newest ledger, and then the one that is the newest by that time. */
    private void read() throws Exception {
        for (long finished = -1; ; Thread.sleep(1_000)) {
            long newest = finished;
            for (long id : new BookKeeperAdmin(client).listLedgers()) {
                newest = Math.max(newest, id);
            }
            if (newest > finished) {
                var ledger = client.openLedgerNoRecovery(newest, DigestType.CRC32, PASSWORD);
                tail(ledger);
                ledger.close();
                finished = newest;
            }
        }
    }

    /** Reads entries until the handle reports that the ledger is closed. */
    private void tail(LedgerHandle ledger) throws InterruptedException {
        // The count of checks, unlike a duration, is not affected by a pause or a clock jump.
        int staleChecks = 0;
        for (long next = 0; ; Thread.sleep(1_000)) {
            try {
                boolean closed = ledger.isClosed();
                long last = closed ? ledger.getLastAddConfirmed() : ledger.readLastConfirmed();
                if (next <= last) {
                    ledger.readEntries(next, last);
                    System.out.println("read ledger " + ledger.getId() + " up to entry " + last);
                    next = last + 1;
                }
                if (closed) {
                    return;
                }
                if (client.isClosed(ledger.getId()) && ++staleChecks == STALE_CHECKS_MAX) {
                    System.out.println("violation: the reader waits on a closed ledger");
                }
            } catch (BKException error) {
                System.out.println("retrying after: " + error);
            }
        }
    }
}
