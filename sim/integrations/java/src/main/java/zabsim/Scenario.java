package zabsim;

import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.commons.support.AnnotationSupport;

/** Generates the scenario file for a {@link ZabsimTest} method. */
record Scenario(ExtensionContext test) {
    /** Options that make a short-lived JVM cheap to simulate. */
    private static final List<String> JVM_OPTIONS = List.of("-ea", "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xmx256m",
        "-Djava.net.preferIPv4Stack=true");

    /** Settings that a build may pass to JUnit outside of {@code junit-platform.properties}. */
    private static final List<String> JUNIT_SETTINGS = List.of(
        "junit.jupiter.testinstance.lifecycle.default",
        "junit.jupiter.extensions.autodetection.enabled",
        "junit.jupiter.extensions.autodetection.include",
        "junit.jupiter.extensions.autodetection.exclude",
        "junit.jupiter.extensions.testinstantiation.extensioncontextscope.default");

    /**
     * The dormant agent that {@code zabsim debug} starts. Every run loads it, because adding it
     * later would change the run. The text must match the one in {@code java_agent.rs}.
     */
    private static final String DEBUG_AGENT = "-agentlib:jdwp=transport=dt_socket,server=y,"
        + "suspend=n,quiet=y,address=127.0.0.1:31517,onjcmd=y";
    /** The last JDK whose debugging agent can be dormant. */
    private static final int ONJCMD_VERSION_MAX = 23;

    /** With fewer seeds, a warm-up costs more than it saves. */
    private static final int WARM_UP_SEEDS_MIN = 4;
    /** Finds tables and the keys of a program that depend on when it starts. */
    private static final Pattern TIMED_KEYS =
        Pattern.compile("(?m)^\\s*(\\[|[\"']?(ready|after|setup|expect)\\b)");

    Class<?> type() {
        return test.getRequiredTestClass();
    }

    Method method() {
        return test.getRequiredTestMethod();
    }

    ZabsimTest settings() {
        return AnnotationSupport.findAnnotation(method(), ZabsimTest.class).get();
    }

    /** Returns a name that also distinguishes the invocations of a parameterized class. */
    String name() {
        return type().getName() + "." + method().getName()
            + Pattern.compile(":#(\\d+)]").matcher(test.getUniqueId()).results()
                .map(index -> "-" + index.group(1)).collect(Collectors.joining());
    }

    /** Returns the TOML text to store in {@code directory}, with JVM options for coverage. */
    String text(Path directory, Path agent, List<String> coverage) {
        ZabsimTest settings = settings();
        List<String> lines = new ArrayList<>(List.of(
            "name = \"junit\"",
            "servers = " + settings.servers(),
            "duration = " + quote(settings.duration()),
            settings.strict() ? "" : "strict = false",
            settings.scenario(),
            hasWarmUp(coverage) ? "[warm_up]\nduration = \"" + WarmUp.MILLIS + "ms\"" : "",
            "[random]",
            "profile = " + quote(settings.faults()),
            ""));
        List<String> command = command(directory, agent, coverage);
        lines.add(program(Host.MAIN_ROLE, settings.hosts(), settings.program(), command));
        for (ZabsimTest.Role role : settings.roles()) {
            List<String> own = new ArrayList<>(command);
            own.add(1, "-D" + Host.ROLE_PROPERTY + "=" + literal(role.name()));
            lines.add(program(role.name(), role.hosts(), role.program(), own));
        }
        return String.join("\n", lines);
    }

    private String program(String role, int hosts, String keys, List<String> command) {
        boolean isMain = role.equals(Host.MAIN_ROLE);
        return String.join("\n",
            "[[program]]",
            "name = " + quote(role),
            "copies = " + hosts,
            command.stream().map(Scenario::quote).collect(Collectors.joining(", ", "run = [", "]")),
            // A fixed PATH makes the run independent of the caller's shell.
            "environment = { PATH = " + quote(literal(Toolchain.BIN + ":/usr/bin:/bin")) + " }",
            isMain && settings().mustFinish() ? "kind = \"job\"" : "",
            files(keys),
            keys,
            claims(isMain ? List.of(settings().held()) : List.of()),
            "");
    }

    private static String claims(List<ZabsimTest.Held> deadlines) {
        // The grace period covers the 100 ms by which Apache's client delays reporting a lost
        // connection.
        String table = "[[program.claims]]\nframework = true\n";
        String rules = table + "from = '" + Host.HOLDS + "(?<what>.+) at .+$'\nuntil = '"
            + Host.RELEASES + "(?<what>.+)$'\ngrace = \"200ms\"\n";
        for (ZabsimTest.Held held : deadlines) {
            // This rule matches no line. It only adds a deadline to the claims of the first rule.
            rules += table + "what = %s\nwithin = %s\nfrom = '^\\b$'\n"
                .formatted(quote(held.what()), quote(held.within()));
        }
        return rules;
    }

    /** Whether a warm-up saves time, and cannot disturb the user's script or start order. */
    private boolean hasWarmUp(List<String> coverage) {
        ZabsimTest settings = settings();
        return settings.seeds() >= WARM_UP_SEEDS_MIN && coverage.isEmpty()
            && settings.scenario().isBlank() && !TIMED_KEYS.matcher(settings.program()).find()
            && Stream.of(settings.roles()).noneMatch(it -> TIMED_KEYS.matcher(it.program()).find());
    }

    private List<String> command(Path directory, Path agent, List<String> coverage) {
        List<String> command = new ArrayList<>(List.of(Toolchain.BIN.resolve("java").toString()));
        command.addAll(JVM_OPTIONS);
        if (canLoadDebugAgent()) {
            command.add(DEBUG_AGENT);
        }
        // The option lets a restarted JVM load classes before the agent, which transforms none.
        command.add("-javaagent:" + agent + "=zabsim");
        if (hasWarmUp(coverage)) {
            command.add("-D" + WarmUp.PROPERTY + "=" + type().getName());
        }
        command.addAll(coverage);
        for (String key : JUNIT_SETTINGS) {
            test.getConfigurationParameter(key)
                .ifPresent(value -> command.add("-D" + key + "=" + value));
        }
        command.addAll(List.of(settings().jvmOptions()));
        command.addAll(List.of("-cp", ClassPath.of(type())));
        command.replaceAll(Scenario::portable);
        // In a @Suite, the ID starts with the suite's engine, which hosts do not run.
        String id = test.getUniqueId().substring(test.getUniqueId().lastIndexOf("[engine:"));
        command.addAll(List.of("-D" + ZabsimExtension.HOST_PROPERTY + "={host.index}",
            HostMain.class.getName(), literal(id), "{servers}", portable(directory.toString())));
        return command;
    }

    private boolean canLoadDebugAgent() {
        return Runtime.version().feature() <= ONJCMD_VERSION_MAX
            && Files.exists(Toolchain.BIN.resolveSibling("lib/libjdwp.so"))
            && !String.join(" ", settings().jvmOptions()).contains("jdwp");
    }

    private String files(String keys) {
        return ProjectFiles.select(settings(), keys).stream()
            .map(path -> "files." + quote(path) + " = { copy = "
                + quote(portable(Path.of(path).toAbsolutePath().toString())) + " }")
            .collect(Collectors.joining("\n"));
    }

    /** Escapes text, and starts the project's paths with {here} so that any checkout works. */
    private static String portable(String text) {
        String project = literal(Path.of("").toAbsolutePath() + "/");
        return literal(text).replaceAll("(?<=^|[:=])" + Pattern.quote(project), "{here}/");
    }

    /** Escapes text that zabsim would otherwise treat as a placeholder. */
    private static String literal(String text) {
        return text.replace("{", "{lbrace}");
    }

    private static String quote(String text) {
        StringBuilder quoted = new StringBuilder("\"");
        for (char c : text.toCharArray()) {
            boolean isSpecial = c == '"' || c == '\\' || Character.isISOControl(c);
            quoted.append(isSpecial ? String.format("\\u%04x", (int) c) : String.valueOf(c));
        }
        return quoted.append('"').toString();
    }
}
