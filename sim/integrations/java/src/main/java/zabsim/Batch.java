package zabsim;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * The result of consecutive seeds that ran in one process.
 *
 * @param entries the account's line for each of the first seeds that passed
 * @param stoppedAt the report of the next seed if it failed or was skipped, or else null
 */
record Batch(List<String> entries, Object stoppedAt) {
    /** Limits the reports on disk. It is the number of seeds that share a warm-up. */
    static final int SEEDS_MAX = 256;

    /** Reads the output of {@code zabsim run --seeds --json --account}. */
    static Batch read(Path reports, Path account) throws IOException {
        List<String> entries = Files.readAllLines(account);
        try (BufferedReader in = Files.newBufferedReader(reports)) {
            for (int passed = 0;; passed++) {
                String report = in.readLine();
                // A run passes in spite of a skip if the host restarts.
                if (report == null || passed == entries.size() || report.contains(Skips.PREFIX)) {
                    return new Batch(entries.subList(0, passed),
                        report == null ? null : Json.parse(report));
                }
            }
        }
    }

    /** Returns an error if the {@code saved} run differs from a batch's report, unless null. */
    static Optional<String> compare(Object report, Path saved) throws IOException {
        Path file = saved.resolve("run.json");
        if (report == null || !Files.exists(file)) {
            return Optional.empty();
        }
        Object alone = Json.parse(Files.readString(file));
        if (result(report).equals(result(alone))) {
            return Optional.empty();
        }
        return Optional.of("error: the seed had another result in a batch: " + result(report)
            + "\nhint: keep no state outside the hosts' directories, or report a bug in zabsim");
    }

    private static Object result(Object report) {
        Object violation = Json.get(report, "violation", "message");
        return violation == null ? Json.get(report, "verdict") : violation;
    }
}
