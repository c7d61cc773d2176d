package zabsim;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.opentest4j.TestAbortedException;

/** Runs a test with the {@link Driver}, and translates its events for JUnit. */
final class Simulation {
    private final Scenario scenario;
    /** The test's directory. Hosts see its path, so it must not depend on the seed. */
    private final Path runs;

    Simulation(Scenario scenario) {
        this.scenario = scenario;
        runs = Toolchain.DIRECTORY.resolve(scenario.name());
    }

    void run() throws IOException, InterruptedException {
        Toolchain.record(ClassPath.of(scenario.type()));
        int seeds = scenario.settings().seeds();
        List<String> arguments = new ArrayList<>(List.of(writeScenario(runs, List.of()),
            "--seeds=" + (seeds > 0 ? "1.." + seeds : ""), "--out=" + runs));
        // Each job starts its own JVMs, which pays off only in a long search.
        if (Driver.setting("ZABSIM_FOR").isEmpty()) {
            arguments.add("--jobs=1");
        }
        // JaCoCo's agent changes a run, and a failing seed must also reproduce without it.
        List<String> jacoco = Coverage.hostOptions(scenario.settings());
        Path recordings = runs.resolve("jacoco");
        if (!jacoco.isEmpty()) {
            delete(recordings);
            arguments.add("--coverage=" + writeScenario(recordings, jacoco));
        }
        Driver.Events events = Driver.run(arguments, runs.resolve("output.txt"), this::log);
        if (!jacoco.isEmpty()) {
            try {
                Coverage.merge(recordings);
            } catch (IOException | ReflectiveOperationException error) {
                log("warning: cannot add the hosts' coverage to JaCoCo's: " + error);
            }
        }
        conclude(events);
    }

    private void conclude(Driver.Events events) {
        Object result = events.named("result").get(0);
        List<String> lines = new ArrayList<>(events.messages("error"));
        lines.addAll(events.messages("warning"));
        if (Json.get(result, "summary") instanceof String summary) {
            lines.add(summary);
        }
        String remarks = String.join("\n", lines).strip();
        List<Object> errors = events.named("error");
        if (!events.named("failure").isEmpty()) {
            throw failure(events.named("failure").get(0), remarks);
        } else if (errors.stream().anyMatch(error -> "usage".equals(Json.get(error, "kind")))) {
            throw new IllegalArgumentException(remarks);
        } else if (!errors.isEmpty()) {
            throw new AssertionError(remarks);
        }
        if (!remarks.isEmpty()) {
            log("\n" + remarks);
        }
        String outcome = String.valueOf(Json.get(result, "outcome"));
        if (outcome.equals("skipped") || outcome.equals("expected-failure")) {
            throw new TestAbortedException((String) Json.get(result, "reason"));
        } else if (!outcome.equals("passed")) {
            throw new AssertionError("error: zabsim ended with the outcome \"" + outcome + "\"");
        }
    }

    private void log(String message) {
        System.err.println("zabsim: " + scenario.name() + ": " + message);
    }

    /** Writes the scenario and its agent to {@code directory}, and returns the scenario's path. */
    private String writeScenario(Path directory, List<String> coverage) throws IOException {
        Path agent = Files.createDirectories(directory).resolve(AgentJar.NAME);
        String text = scenario.text(directory, Files.write(agent, AgentJar.bytes()), coverage);
        return Files.writeString(directory.resolve("test.toml"), text).toString();
    }

    private AssertionError failure(Object event, String remarks) {
        Throwable cause = ((List<?>) Json.get(event, "hosts")).stream()
            .filter(host -> "true".equals(Json.get(host, "is_traceback"))).findFirst()
            .map(host -> HostException.parse((List<?>) Json.get(host, "lines"))).orElse(null);
        String seed = (String) Json.get(event, "seed");
        String text = (seed == null ? "the campaign" : "seed " + seed) + " failed: "
            + Json.get(event, "summary") + ProjectFiles.hint(cause)
            + "\n" + Json.get(event, "report") + "\nall seeds so far:\n" + remarks + "\n"
            + (seed == null ? "" : "\nreproduce with: " + command(seed));
        if (Json.get(event, "saved") instanceof String saved) {
            text += "\nsaved run: " + saved + "\n" + ZabsimCluster.commands(Path.of(saved))
                + "\ndebug with: zabsim debug " + ZabsimCluster.shellWord(Path.of(saved));
        }
        return new AssertionError(text, cause);
    }

    private String command(String seed) {
        String type = scenario.type().getName();
        String method = scenario.method().getName();
        String gradle = Files.exists(Path.of("gradlew")) ? "./gradlew" : "gradle";
        return Toolchain.IS_GRADLE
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
