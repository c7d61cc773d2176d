package zabsim;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;

/** Starts {@code zabsim test}, which runs a test's seeds and decides the result. */
final class Driver {
    private static final int EVENTS_VERSION = 1;
    /** The exit code of a release that has no {@code test} command. */
    private static final int USAGE = 2;
    private static final List<String> SETTINGS =
        List.of("ZABSIM_SEED", "ZABSIM_SEEDS", "ZABSIM_FOR");

    /** The parsed lines that the command printed. */
    record Events(List<Object> all) {
        List<Object> named(String name) {
            return all.stream().filter(event -> name.equals(Json.get(event, "event"))).toList();
        }

        /** Returns the messages of the errors or of the warnings, each after that label. */
        List<String> messages(String name) {
            return named(name).stream().map(it -> name + ": " + Json.get(it, "message")).toList();
        }
    }

    private Driver() {}

    /** Returns a system property, or else an environment variable, or else "". */
    static String setting(String name) {
        return System.getProperty(name, System.getenv().getOrDefault(name, "")).strip();
    }

    /**
     * Returns the command's events, which include a result. Writes its stderr to {@code log}, and
     * passes the message of a failure to {@code announce} as soon as a search finds it.
     */
    static Events run(List<String> arguments, Path log, Consumer<String> announce)
            throws IOException, InterruptedException {
        var builder = new ProcessBuilder(Binary.find(), "test", "--events=" + EVENTS_VERSION);
        builder.command().add("--finish-seeds");
        builder.command().addAll(arguments);
        SETTINGS.forEach(name -> builder.environment()
            .compute(name, (key, inherited) -> setting(name).isEmpty() ? null : setting(name)));
        // The command stops when its stdin closes, so it never outlives this JVM.
        Process process = start(builder.redirectError(log.toFile()));
        try {
            // Reading a pipe ignores the interrupt with which JUnit enforces a timeout.
            var reader = new FutureTask<>(() -> read(process, announce));
            new Thread(reader, "zabsim-events").start();
            Events events = reader.get();
            int code = process.waitFor();
            if (!events.named("result").isEmpty()) {
                return events;
            } else if (code == USAGE && events.all().isEmpty()) {
                throw new IOException("error: " + Binary.find() + " is older than zabsim-junit"
                    + "\nhint: upgrade zabsim, or set ZABSIM to a newer one");
            }
            throw new IOException("error: zabsim ended without a result (exit code " + code + ")\n"
                + new String(Files.readAllBytes(log), StandardCharsets.UTF_8)
                + String.join("\n", events.messages("error")));
        } catch (ExecutionException error) {
            throw new IOException("error: cannot read the events of zabsim", error.getCause());
        } finally {
            process.destroy();
        }
    }

    private static Events read(Process process, Consumer<String> announce) throws IOException {
        List<Object> events = new ArrayList<>();
        try (BufferedReader in = process.inputReader(StandardCharsets.UTF_8)) {
            // A wrapper script may print other lines, and a kill may truncate the last one.
            in.lines().filter(line -> line.startsWith("{") && line.endsWith("}"))
                .map(Json::parse).forEach(event -> {
                    events.add(event);
                    if ("found".equals(Json.get(event, "event"))) {
                        announce.accept((String) Json.get(event, "message"));
                    }
                });
        }
        return new Events(events);
    }

    private static Process start(ProcessBuilder builder) throws IOException {
        try {
            return builder.start();
        } catch (IOException error) {
            throw new IOException("error: cannot start " + builder.command().get(0)
                + "\nhint: add the binary's artifact, put zabsim on the PATH, or set ZABSIM",
                error);
        }
    }
}
