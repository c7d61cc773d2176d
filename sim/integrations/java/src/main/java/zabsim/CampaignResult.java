package zabsim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;

/** Decides whether a test's campaign, which ended with a nonzero exit code, fails the test. */
final class CampaignResult {
    private CampaignResult() {}

    /** Throws for the first failure of the campaign in {@code out}, which printed the output. */
    static void check(Path out, String output, Consumer<String> log) throws IOException {
        Object summary = Json.parse(Files.readString(out.resolve("summary.json")));
        List<?> failures = (List<?>) Json.get(summary, "failures");
        if (failures.isEmpty()) {
            throw new AssertionError(output);
        }
        for (Object failure : failures) {
            // The test's own seeds decide what was exercised.
            if ("not-exercised".equals(Json.get(failure, "check"))) {
                continue;
            }
            Path saved = out.resolve(String.valueOf(Json.get(failure, "saved")));
            if (Skips.find(saved).isEmpty()) {
                String commands = Files.exists(saved) ? ZabsimCluster.commands(saved) : "";
                throw new AssertionError("the campaign failed\n" + output + "\n" + commands);
            }
            log.accept("warning: the campaign ended early, because a host skipped");
        }
    }
}
