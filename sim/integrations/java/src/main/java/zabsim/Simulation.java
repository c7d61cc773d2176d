package zabsim;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.opentest4j.TestAbortedException;

/** Runs a test's seeds in order with {@code zabsim run}, and keeps the first failed run. */
final class Simulation {
    /** zabsim's exit code for an invalid scenario or command line. */
    private static final int USAGE = 2;
    private static final String SCENARIO = "test.toml";
    private static final String ACCOUNT = "account.jsonl";

    /** The exit code and the output of zabsim. */
    private record Result(int code, String output) {}

    private final Scenario scenario;
    private final boolean isGradle = System.getProperty("org.gradle.test.worker") != null;
    private final Path runs;

    Simulation(Scenario scenario) {
        this.scenario = scenario;
        runs = Path.of(isGradle ? "build" : "target", "zabsim", scenario.name()).toAbsolutePath();
    }

    void run() throws IOException, InterruptedException {
        Seeds seeds = Seeds.choose(scenario.settings().seeds());
        List<String> skipped = new ArrayList<>();
        Path account = Files.createTempFile(Files.createDirectories(runs), "account", ".jsonl");
        try {
            for (long seed = seeds.first(); seed <= seeds.last(); seed++) {
                Path directory = runs.resolve("seed-" + seed);
                check(seed, directory, account).ifPresent(skipped::add);
                try {
                    if (seed == seeds.last()) {
                        finish(directory, account, skipped, seeds.last() - seeds.first() + 1);
                    }
                } finally {
                    delete(directory);
                }
            }
        } finally {
            Files.delete(account);
        }
        if (!Seeds.campaignDuration().isEmpty()) {
            runCampaign(seeds.last() + 1);
        }
    }

    /** Runs a guided campaign, and throws for its first failure. */
    private void runCampaign(long firstSeed) throws IOException, InterruptedException {
        Path directory = runs.resolve("campaign");
        Path out = directory.resolve("results");
        writeScenario(directory, List.of());
        Result result = zabsim("campaign", directory, "output.txt", List.of("--out=" + out,
            "--seeds=" + firstSeed + "..", "--for=" + Seeds.campaignDuration(), "--fail-fast",
            "--no-shrink"));
        if (result.code() != 0) {
            CampaignResult.check(out, result.output(), this::log);
        }
    }

    /**
     * Runs one seed, appends what it exercised to {@code account}, and throws if it fails. Returns
     * the reason if a host skipped the seed instead.
     */
    private Optional<String> check(long seed, Path directory, Path account)
            throws IOException, InterruptedException {
        Result run = run(seed, directory, List.of());
        Optional<String> skip = Skips.find(directory);
        if (skip.isEmpty()) {
            measureCoverage(seed, run.code() != 0);
            Path entry = directory.resolve(ACCOUNT);
            if (Files.exists(entry)) {
                Files.write(account, Files.readAllBytes(entry), StandardOpenOption.APPEND);
            }
            if (run.code() != 0) {
                throw failure(seed, directory, run, conclude(directory, account));
            }
        }
        return skip;
    }

    /** Decides the result of a test none of whose {@code count} seeds failed. */
    private void finish(Path directory, Path account, List<String> skipped, long count)
            throws IOException, InterruptedException {
        if (skipped.size() == count) {
            throw new TestAbortedException(skipped.get(0));
        } else if (!skipped.isEmpty()) {
            log("warning: skipped %d of %d seeds: %s"
                .formatted(skipped.size(), count, skipped.get(0)));
        }
        Result set = conclude(directory, account);
        if (set.code() != 0) {
            throw new AssertionError(set.output());
        }
        log("\n" + set.output());
    }

    /**
     * Runs a seed again with JaCoCo, if the build uses it. The agent changes the run, so a failure
     * with it would not reproduce without it, and does not decide the test's result.
     */
    private void measureCoverage(long seed, boolean hasFailed)
            throws IOException, InterruptedException {
        List<String> options = Coverage.hostOptions(scenario.settings());
        if (options.isEmpty()) {
            return;
        }
        Path directory = runs.resolve("coverage-" + seed);
        Result run = run(seed, directory, options);
        try {
            Coverage.merge(directory);
        } catch (IOException | ReflectiveOperationException error) {
            log("warning: cannot add the hosts' coverage to JaCoCo's: " + error);
        }
        if (hasFailed || run.code() == 0 || Skips.find(directory).isPresent()) {
            delete(directory);
        } else {
            log("warning: seed " + seed + " failed only while measuring coverage\n"
                + ZabsimCluster.commands(directory));
        }
    }

    private void log(String message) {
        System.err.println("zabsim: " + scenario.name() + ": " + message);
    }

    /** Runs one seed in {@code directory}, with JVM options for coverage. */
    private Result run(long seed, Path directory, List<String> coverage)
            throws IOException, InterruptedException {
        writeScenario(directory, coverage);
        return zabsim("run", directory, "output.txt", List.of("--seed=" + seed, "--out",
            directory.toString(), "--force", "--account", directory.resolve(ACCOUNT).toString()));
    }

    private void writeScenario(Path directory, List<String> coverage) throws IOException {
        delete(directory);
        Files.createDirectories(directory);
        HostException.prepare(directory);
        String text = scenario.text(directory, AgentJar.write(directory), coverage);
        Files.writeString(directory.resolve(SCENARIO), text);
    }

    /** Lets zabsim report what the runs so far exercised, and decide whether that suffices. */
    private static Result conclude(Path directory, Path account)
            throws IOException, InterruptedException {
        List<String> options = new ArrayList<>(List.of("--conclude", account.toString()));
        if (!Seeds.areOverridden()) {
            options.add("--all-seeds");
        }
        return zabsim("run", directory, "summary.txt", options);
    }

    /** Executes a subcommand of zabsim for the scenario in {@code directory}. */
    private static Result zabsim(String name, Path directory, String log, List<String> options)
            throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(
            List.of(Binary.find(), name, directory.resolve(SCENARIO).toString()));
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
        Throwable cause = HostException.load(directory);
        return new AssertionError("seed " + seed + " failed" + ProjectFiles.hint(cause)
            + "\n" + run.output()
            + "\n\nall seeds so far:\n" + set.output()
            + "\n\nsaved run: " + directory + "\nreproduce with: " + command(seed)
            + "\n" + ZabsimCluster.commands(directory)
            + "\ndebug with: zabsim debug " + ZabsimCluster.shellWord(directory), cause);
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
        String gradle = Files.exists(Path.of("gradlew")) ? "./gradlew" : "gradle";
        return isGradle
            ? "ZABSIM_SEED=%s %s cleanTest test --tests '%s.%s'"
                .formatted(seed, gradle, type, method)
            : "mvn test -Dtest='" + type + "#" + method + "' -DZABSIM_SEED=" + seed;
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
