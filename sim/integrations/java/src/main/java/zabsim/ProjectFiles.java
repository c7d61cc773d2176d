package zabsim;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Selects the project's files that hosts get in their working directories. They get copies, because
 * a write through a link would reach the other hosts, later seeds and the user's own files.
 */
final class ProjectFiles {
    private static final List<String> DEFAULTS =
        List.of("pom.xml", "src/main/resources", "src/test/resources");
    /** The size limit of each default, because every host of every seed gets a copy. */
    private static final long DEFAULT_BYTES_MAX = 16 << 20;
    private static final Pattern FILES_KEY =
        Pattern.compile("(?m)^\\s*(\\[\\s*program\\.)?[\"']?files\\b");
    private static final Pattern MISSING = Pattern.compile(
        "(?:NoSuchFile|FileNotFound)Exception: (?:/host/)?(?:\\./)?([^/].*?)(?: \\(.*\\))?$");

    private ProjectFiles() {}

    /** Returns the paths to copy, relative to the project. {@code program} is the role's TOML. */
    static List<String> select(ZabsimTest settings, String program) {
        if (settings.files().length > 0 || FILES_KEY.matcher(program).find()) {
            return List.of(settings.files());
        }
        return DEFAULTS.stream().filter(path -> isSmall(Path.of(path))).toList();
    }

    /** Returns a line break and a hint if a host missed a file that the project has, or "". */
    static String hint(Throwable hostException) {
        for (Throwable cause = hostException; cause != null; cause = cause.getCause()) {
            Matcher missing = MISSING.matcher(String.valueOf(cause.getMessage()));
            if (missing.find() && Files.exists(Path.of(missing.group(1)))) {
                return "\nhint: each host has its own directory; copy the project's file there"
                    + " with @ZabsimTest(files = \"" + missing.group(1) + "\")";
            }
        }
        return "";
    }

    private static boolean isSmall(Path path) {
        try (Stream<Path> files = Files.walk(path.toRealPath())) {
            return files.mapToLong(file -> file.toFile().length()).sum() <= DEFAULT_BYTES_MAX;
        } catch (IOException | UncheckedIOException missingOrUnreadable) {
            return false;
        }
    }
}
