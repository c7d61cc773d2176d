package zabsim;

import java.io.File;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Reconstructs a test's class path for its hosts. */
final class ClassPath {
    /**
     * One class of each jar that a build tool may supply without listing it. This artifact cannot
     * depend on these jars instead, because their version must match the project's JUnit.
     */
    private static final List<String> JUNIT = List.of("org.junit.platform.launcher.Launcher",
        "org.junit.platform.engine.TestEngine", "org.junit.jupiter.engine.JupiterTestEngine");

    private ClassPath() {}

    /** Returns the value of {@code -cp}. Must be called in the thread that runs the test. */
    static String of(Class<?> test) {
        Set<Path> entries = new LinkedHashSet<>();
        // JUnit's console launcher and some build tools load the tests with their own loader.
        for (ClassLoader at = test.getClassLoader(); at != null; at = at.getParent()) {
            if (at instanceof URLClassLoader loader) {
                Arrays.stream(loader.getURLs()).map(ClassPath::path).forEach(entries::add);
            }
        }
        for (String property : List.of("jdk.module.path", "java.class.path")) {
            Arrays.stream(System.getProperty(property, "").split(File.pathSeparator))
                .filter(entry -> !entry.isEmpty())
                .forEach(entry -> entries.add(Path.of(entry).toAbsolutePath()));
        }
        Set<ClassLoader> loaders = new LinkedHashSet<>();
        loaders.add(test.getClassLoader());
        StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
            .forEach(frame -> loaders.add(frame.getDeclaringClass().getClassLoader()));
        JUNIT.forEach(name -> entries.add(jarOf(name, loaders)));
        return entries.stream().map(Path::toString).collect(Collectors.joining(File.pathSeparator));
    }

    private static Path jarOf(String name, Set<ClassLoader> loaders) {
        for (ClassLoader loader : loaders) {
            try {
                Class<?> type = Class.forName(name, false, loader);
                return path(type.getProtectionDomain().getCodeSource().getLocation());
            } catch (ClassNotFoundException elsewhere) {
                continue;
            }
        }
        throw new IllegalStateException("error: cannot find " + name + " for the hosts"
            + "\nhint: add junit-jupiter and junit-platform-launcher to the test dependencies");
    }

    private static Path path(URL url) {
        try {
            return Path.of(url.toURI());
        } catch (URISyntaxException unescaped) {
            return Path.of(url.getPath());
        }
    }
}
