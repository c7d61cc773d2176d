package zabsim;

import java.io.File;
import java.lang.reflect.Method;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Generates the scenario file for a {@link ZabsimTest} method. */
record Scenario(Class<?> type, Method method, ZabsimTest settings) {
    /** Options that make a short-lived JVM cheap to simulate. */
    private static final List<String> JVM_OPTIONS = List.of("-ea", "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xmx256m",
        "-Djava.net.preferIPv4Stack=true");

    /** Returns the TOML text. A host that fails saves its exception to {@code exceptionFile}. */
    String text(Path agent, Path exceptionFile) {
        Path bin = Path.of(System.getProperty("java.home"), "bin");
        List<String> command = new ArrayList<>(List.of(bin.resolve("java").toString()));
        command.addAll(JVM_OPTIONS);
        command.add("-javaagent:" + agent);
        command.addAll(List.of(settings.jvmOptions()));
        String parameters = Arrays.stream(method.getParameterTypes()).map(Class::getName)
            .collect(Collectors.joining(","));
        command.addAll(List.of("-cp", classPath(), HostMain.class.getName(), type.getName(),
            method.getName(), parameters));
        command.replaceAll(Scenario::literal);
        command.addAll(List.of("{servers}", "{host.index}", literal(exceptionFile.toString())));
        // A fixed PATH makes the run independent of the caller's shell. The grace period covers
        // the 100 ms by which Apache's client delays reporting a lost connection.
        return String.join("\n",
            "name = \"junit\"",
            "servers = " + settings.servers(),
            "duration = " + quote(settings.duration()),
            settings.strict() ? "strict = true" : "",
            settings.scenario(),
            "[random]",
            "profile = " + quote(settings.faults()),
            "",
            "[[program]]",
            "name = \"host\"",
            "copies = " + settings.hosts(),
            command.stream().map(Scenario::quote).collect(Collectors.joining(", ", "run = [", "]")),
            "environment = { PATH = " + quote(literal(bin + ":/usr/bin:/bin")) + " }",
            settings.mustFinish() ? "kind = \"job\"" : "",
            "claims = { from = '" + Host.HOLDS + "(?<what>.+) at .+$', until = '" + Host.RELEASES
                + "(?<what>.+)$', grace = \"200ms\", framework = true }",
            settings.program(),
            "");
    }

    private String classPath() {
        Set<Path> entries = new LinkedHashSet<>();
        // JUnit's console launcher and some build tools load the tests with their own loader.
        for (ClassLoader at = type.getClassLoader(); at != null; at = at.getParent()) {
            if (at instanceof URLClassLoader loader) {
                Arrays.stream(loader.getURLs()).map(Scenario::path).forEach(entries::add);
            }
        }
        for (String property : List.of("jdk.module.path", "java.class.path")) {
            Arrays.stream(System.getProperty(property, "").split(File.pathSeparator))
                .filter(entry -> !entry.isEmpty())
                .forEach(entry -> entries.add(Path.of(entry).toAbsolutePath()));
        }
        return entries.stream().map(Path::toString).collect(Collectors.joining(File.pathSeparator));
    }

    private static Path path(URL url) {
        try {
            return Path.of(url.toURI());
        } catch (URISyntaxException unescaped) {
            return Path.of(url.getPath());
        }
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
