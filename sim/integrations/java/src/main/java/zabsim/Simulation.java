package zabsim;

import java.io.IOException;
import java.io.ObjectInputFilter;
import java.io.ObjectInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Runs a test's seeds in order with {@code zabsim run}, and keeps the first failed run. */
final class Simulation {
    /** zabsim's exit code for an invalid scenario or command line. */
    private static final int USAGE = 2;
    private static final String SCENARIO = "test.toml";
    private static final String EXCEPTION = "exception.ser";

    /** The exit code and the output of zabsim. */
    private record Result(int code, String output) {}

    private final Scenario scenario;
    private final boolean isGradle = System.getProperty("org.gradle.test.worker") != null;

    Simulation(Scenario scenario) {
        this.scenario = scenario;
    }

    void run() throws IOException, InterruptedException {
        Seeds seeds = Seeds.choose(scenario.settings().seeds());
        String test = scenario.type().getName() + "." + scenario.method().getName();
        Path runs = Path.of(isGradle ? "build" : "target", "zabsim", test).toAbsolutePath();
        String prefix = "zabsim: " + test + ": ";
        OtherExtensions.warning(scenario.type(), scenario.method())
            .ifPresent(warning -> System.err.println(prefix + warning));
        Path account = Files.createTempFile(Files.createDirectories(runs), "account", ".jsonl");
        try {
            for (long seed = seeds.first(); seed <= seeds.last(); seed++) {
                Path directory = runs.resolve("seed-" + seed);
                Result run = run(seed, directory, account);
                if (run.code() != 0) {
                    throw failure(seed, directory, run, conclude(directory, account));
                }
                Result set = seed == seeds.last() ? conclude(directory, account) : null;
                delete(directory);
                if (set != null && set.code() != 0) {
                    throw new AssertionError(set.output());
                } else if (set != null) {
                    System.err.println(prefix + "\n" + set.output());
                }
            }
        } finally {
            Files.delete(account);
        }
    }

    /** Runs one seed in {@code directory}, and appends what it exercised to {@code account}. */
    private Result run(long seed, Path directory, Path account)
            throws IOException, InterruptedException {
        delete(directory);
        Files.createDirectories(directory);
        String text = scenario.text(AgentJar.write(directory), directory.resolve(EXCEPTION));
        Files.writeString(directory.resolve(SCENARIO), text);
        return zabsimRun(directory, "output.txt", List.of("--seed", Long.toString(seed),
            "--out", directory.toString(), "--force", "--account", account.toString()));
    }

    /** Lets zabsim report what the runs so far exercised, and decide whether that suffices. */
    private static Result conclude(Path directory, Path account)
            throws IOException, InterruptedException {
        List<String> options = new ArrayList<>(List.of("--conclude", account.toString()));
        if (!Seeds.areOverridden()) {
            options.add("--all-seeds");
        }
        return zabsimRun(directory, "summary.txt", options);
    }

    /** Executes {@code zabsim run} for the scenario in {@code directory}. */
    private static Result zabsimRun(Path directory, String log, List<String> options)
            throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(
            List.of(Binary.find(), "run", directory.resolve(SCENARIO).toString()));
        command.addAll(options);
        Path output = directory.resolve(log);
        Process process = start(
            new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(output.toFile()));
        int code;
        try {
            code = process.waitFor();
        } finally {
            process.destroy();
        }
        String text = new String(Files.readAllBytes(output), StandardCharsets.UTF_8).strip();
        if (code == USAGE) {
            throw new IllegalArgumentException(text);
        }
        return new Result(code, text);
    }

    private AssertionError failure(long seed, Path directory, Result run, Result set) {
        return new AssertionError("seed " + seed + " failed\n" + run.output()
            + "\n\nall seeds so far:\n" + set.output()
            + "\n\nsaved run: " + directory + "\nreproduce with: " + command(seed)
            + "\n" + ZabsimCluster.commands(directory)
            + "\ndebug with: zabsim debug " + ZabsimCluster.shellWord(directory),
            load(directory.resolve(EXCEPTION)));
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

    private String command(long seed) {
        String type = scenario.type().getName();
        String method = scenario.method().getName();
        return isGradle
            ? "ZABSIM_SEED=" + seed + " gradle cleanTest test --tests '" + type + "." + method + "'"
            : "mvn test -Dtest='" + type + "#" + method + "' -DZABSIM_SEED=" + seed;
    }

    /** Returns the exception that a host saved, or null if there is none. */
    private static Throwable load(Path file) {
        if (!Files.exists(file)) {
            return null;
        }
        try (ObjectInputStream in = new ObjectInputStream(Files.newInputStream(file))) {
            in.setObjectInputFilter(ObjectInputFilter.Config.createFilter("java.base/*;!*"));
            return (Throwable) in.readObject();
        } catch (IOException | ClassNotFoundException error) {
            return new IOException("cannot read the host's exception from " + file, error);
        }
    }

    private static void delete(Path directory) throws IOException {
        if (Files.exists(directory)) {
            try (Stream<Path> paths = Files.walk(directory)) {
                for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(path);
                }
            }
        }
    }
}
