package zabsim;

import java.io.IOException;
import java.io.ObjectInputFilter;
import java.io.ObjectInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.stream.Stream;

/** Runs a test's seeds in order with {@code zabsim run}, and keeps the first failed run. */
final class Simulation {
    /** zabsim's exit code for an invalid scenario or command line. */
    private static final int USAGE = 2;

    private final Scenario scenario;
    private final boolean isGradle = System.getProperty("org.gradle.test.worker") != null;

    Simulation(Scenario scenario) {
        this.scenario = scenario;
    }

    void run() throws IOException, InterruptedException {
        Seeds seeds = Seeds.choose(scenario.settings().seeds());
        String test = scenario.type().getName() + "." + scenario.method().getName();
        Path runs = Path.of(isGradle ? "build" : "target", "zabsim", test).toAbsolutePath();
        OtherExtensions.warning(scenario.type(), scenario.method())
            .ifPresent(warning -> System.err.println("zabsim: " + test + ": " + warning));
        for (long seed = seeds.first(); seed <= seeds.last(); seed++) {
            run(seed, runs.resolve("seed-" + seed));
        }
    }

    private void run(long seed, Path directory) throws IOException, InterruptedException {
        delete(directory);
        Files.createDirectories(directory);
        Path exception = directory.resolve("exception.ser");
        String text = scenario.text(AgentJar.write(directory), exception);
        Path file = Files.writeString(directory.resolve("test.toml"), text);
        Path output = directory.resolve("output.txt");
        Process process = start(new ProcessBuilder(Binary.find(), "run", file.toString(),
                "--seed", Long.toString(seed), "--out", directory.toString(), "--force")
            .redirectErrorStream(true).redirectOutput(output.toFile()));
        int code;
        try {
            code = process.waitFor();
        } finally {
            process.destroy();
        }
        if (code == 0) {
            delete(directory);
            return;
        }
        String report = new String(Files.readAllBytes(output), StandardCharsets.UTF_8).strip();
        if (code == USAGE) {
            throw new IllegalArgumentException(report);
        }
        throw new AssertionError("seed " + seed + " failed\n" + report
            + "\n\nsaved run: " + directory + "\nreproduce with: " + command(seed)
            + "\n" + ZabsimCluster.commands(directory)
            + "\ndebug with: zabsim debug " + ZabsimCluster.shellWord(directory), load(exception));
    }

    private static Process start(ProcessBuilder builder) throws IOException {
        try {
            return builder.start();
        } catch (IOException error) {
            throw new IOException("error: cannot start " + builder.command().get(0)
                + "\nhint: add the binary's artifact, put zabsim on the PATH, or set ZABSIM", error);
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
