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
    private static final String OUTPUT = "output.txt";

    /** The exit code and the output of zabsim. */
    private record Result(int code, String output) {}

    private final Scenario scenario;
    private final boolean isGradle = System.getProperty("org.gradle.test.worker") != null;
    /** The test's directory. Hosts see its path, so it must not depend on the seed. */
    private final Path runs;
    /** The file that lists what each seed has exercised. */
    private final Path account;
    /** The reason for each skipped seed. */
    private final List<String> skipped = new ArrayList<>();

    Simulation(Scenario scenario) {
        this.scenario = scenario;
        runs = Path.of(isGradle ? "build" : "target", "zabsim", scenario.name()).toAbsolutePath();
        account = runs.resolve(ACCOUNT);
    }

    void run() throws IOException, InterruptedException {
        Seeds seeds = Seeds.choose(scenario.settings().seeds());
        writeScenario(runs, List.of());
        Files.writeString(account, "");
        boolean wasSkipped = false;
        for (long seed = seeds.first(); seed <= seeds.last();) {
            // A skip ends a batch, so a test that always skips would run each seed twice.
            if (wasSkipped || seed == seeds.last()) {
                wasSkipped = check(seed++, null);
                continue;
            }
            Batch batch = runBatch(seed, Math.min(seeds.last(), seed | (Batch.SEEDS_MAX - 1)));
            seed += batch.entries().size();
            if (batch.stoppedAt() != null) {
                wasSkipped = check(seed++, batch.stoppedAt());
            }
        }
        finish(seeds.last() - seeds.first() + 1);
        if (!Seeds.campaignDuration().isEmpty()) {
            runCampaign(seeds.last() + 1);
        }
    }

    /** Runs a guided campaign, and throws for its first failure. */
    private void runCampaign(long firstSeed) throws IOException, InterruptedException {
        Path directory = runs.resolve("campaign");
        Path out = directory.resolve("results");
        delete(directory);
        writeScenario(directory, List.of());
        Result result = zabsim("campaign", directory, directory, List.of("--out=" + out,
            "--seeds=" + firstSeed + "..", "--for=" + Seeds.campaignDuration(), "--fail-fast",
            "--no-shrink"));
        if (result.code() != 0) {
            CampaignResult.check(out, result.output(), this::log);
        }
    }

    /** Runs seeds in one process, so that they share a checkpoint, until one does not pass. */
    private Batch runBatch(long first, long last) throws IOException, InterruptedException {
        Path directory = runs.resolve("batch");
        delete(directory);
        Path entries = Files.createFile(Files.createDirectory(directory).resolve(ACCOUNT));
        Path reports = directory.resolve("reports.jsonl");
        HostException.prepare(runs);
        ProcessBuilder process = process("run", runs,
            List.of("--seeds=" + first + ".." + last, "--json", "--account=" + entries));
        Result result = execute(process.redirectOutput(reports.toFile())
            .redirectError(directory.resolve(OUTPUT).toFile()), directory);
        Batch batch = Batch.read(reports, entries);
        if (batch.stoppedAt() == null && first + batch.entries().size() <= last) {
            throw new AssertionError("zabsim exited with code %s for seed %s:\n%s"
                .formatted(result.code(), first + batch.entries().size(), result.output()));
        }
        delete(directory);
        Files.write(account, batch.entries(), StandardOpenOption.APPEND);
        for (long seed = first; seed < first + batch.entries().size(); seed++) {
            measureCoverage(seed, false);
        }
        return batch;
    }

    /**
     * Runs one seed without a checkpoint, and throws if it fails. Returns whether a host skipped
     * it. {@code earlier} is the seed's report from a batch, or null.
     */
    private boolean check(long seed, Object earlier) throws IOException, InterruptedException {
        Path directory = runs.resolve("seed-" + seed);
        // `zabsim verify` needs a saved failure after the fix, so only a new failure replaces it.
        // A backup already exists if the last build was interrupted.
        Path backup = runs.resolve("backup-" + seed);
        if (Files.exists(directory) && !Files.exists(backup)) {
            Files.move(directory, backup);
        }
        delete(directory);
        Result run = run(seed, runs, directory);
        Optional<String> difference = Batch.compare(earlier, directory);
        if (difference.isPresent()) {
            Result both = new Result(run.code(), difference.get() + "\n" + run.output());
            delete(backup);
            throw failure(seed, directory, both, conclude());
        }
        Optional<String> skip = findSkip(runs, directory);
        skip.ifPresent(skipped::add);
        if (skip.isEmpty()) {
            measureCoverage(seed, run.code() != 0);
            Path entry = directory.resolve(ACCOUNT);
            if (Files.exists(entry)) {
                Files.write(account, Files.readAllBytes(entry), StandardOpenOption.APPEND);
            }
            if (run.code() != 0) {
                delete(backup);
                throw failure(seed, directory, run, conclude());
            }
        }
        delete(directory);
        if (Files.exists(backup)) {
            Files.move(backup, directory);
        }
        return skip.isPresent();
    }

    private static Optional<String> findSkip(Path source, Path saved) throws IOException {
        return HostException.load(source) == null ? Skips.find(saved) : Optional.empty();
    }

    /** Decides the result of a test none of whose {@code count} seeds failed. */
    private void finish(long count) throws IOException, InterruptedException {
        if (skipped.size() == count) {
            throw new TestAbortedException(skipped.get(0));
        } else if (!skipped.isEmpty()) {
            log("warning: skipped %d of %d seeds: %s"
                .formatted(skipped.size(), count, skipped.get(0)));
        }
        Result set = conclude();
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
        delete(directory);
        writeScenario(directory, options);
        Result run = run(seed, directory, directory);
        try {
            Coverage.merge(directory);
        } catch (IOException | ReflectiveOperationException error) {
            log("warning: cannot add the hosts' coverage to JaCoCo's: " + error);
        }
        if (hasFailed || run.code() == 0 || findSkip(directory, directory).isPresent()) {
            delete(directory);
        } else {
            log("warning: seed " + seed + " failed only while measuring coverage\n"
                + ZabsimCluster.commands(directory));
        }
    }

    private void log(String message) {
        System.err.println("zabsim: " + scenario.name() + ": " + message);
    }

    /** Runs one seed of the scenario in the directory {@code source}, and saves the run. */
    private static Result run(long seed, Path source, Path saved)
            throws IOException, InterruptedException {
        HostException.prepare(source);
        return zabsim("run", source, Files.createDirectories(saved), List.of("--seed=" + seed,
            "--out=" + saved, "--force", "--account=" + saved.resolve(ACCOUNT)));
    }

    private void writeScenario(Path directory, List<String> coverage) throws IOException {
        Files.createDirectories(directory);
        HostException.prepare(directory);
        String text = scenario.text(directory, AgentJar.write(directory), coverage);
        Files.writeString(directory.resolve(SCENARIO), text);
    }

    /** Lets zabsim report what the runs so far exercised, and decide whether that suffices. */
    private Result conclude() throws IOException, InterruptedException {
        List<String> options = new ArrayList<>(List.of("--conclude", account.toString()));
        if (!Seeds.areOverridden()) {
            options.add("--all-seeds");
        }
        return zabsim("run", runs, runs, options);
    }

    /** Executes a subcommand for the scenario in {@code source}, and logs in {@code directory}. */
    private static Result zabsim(String name, Path source, Path directory, List<String> options)
            throws IOException, InterruptedException {
        return execute(process(name, source, options).redirectErrorStream(true)
            .redirectOutput(directory.resolve(OUTPUT).toFile()), directory);
    }

    private static ProcessBuilder process(String name, Path source, List<String> options)
            throws IOException {
        List<String> command = new ArrayList<>(
            List.of(Binary.find(), name, source.resolve(SCENARIO).toString()));
        command.addAll(options);
        return new ProcessBuilder(command);
    }

    private static Result execute(ProcessBuilder builder, Path directory)
            throws IOException, InterruptedException {
        Path output = directory.resolve(OUTPUT);
        Process process = start(builder);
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
        Throwable cause = HostException.load(runs);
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
