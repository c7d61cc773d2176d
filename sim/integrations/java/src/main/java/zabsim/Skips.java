package zabsim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Recognizes the runs in which an assumption failed on a host. */
final class Skips {
    /** The start of the line with which a host reports the reason. */
    static final String PREFIX = "zabsim: skip ";
    /** The exit code of a host that has printed that line. */
    static final int EXIT_CODE = 77;

    private Skips() {}

    /** Returns why the run in {@code directory} was skipped, unless it also failed. */
    static Optional<String> find(Path directory) throws IOException {
        Path inputs = directory.resolve("inputs.jsonl");
        if (!Files.exists(inputs)) {
            return Optional.empty();
        }
        try (Stream<String> lines = Files.lines(inputs)) {
            Optional<String> reason = lines.filter(line -> line.contains(PREFIX))
                .map(line -> String.valueOf(Json.get(Json.parse(line), "event", "prints")))
                .filter(line -> line.startsWith(PREFIX))
                .map(line -> line.substring(PREFIX.length())).findFirst();
            return reason.isEmpty() || hasOtherFailure(directory) ? Optional.empty() : reason;
        }
    }

    private static boolean hasOtherFailure(Path directory) throws IOException {
        Object report = Json.parse(Files.readString(directory.resolve("run.json")));
        return !List.of("pass", "crashed").contains(Json.get(report, "verdict"))
            || ((List<?>) Json.get(report, "checks")).stream()
                .filter(check -> !"true".equals(Json.get(check, "ok")))
                .map(check -> Json.get(check, "cause", "fields", "status"))
                .anyMatch(status -> !Integer.toString(EXIT_CODE).equals(status));
    }
}
