package zabsim;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.Map;
import java.util.TreeMap;

/** Describes this build's JDK, class path and agent, to which adopted regressions only refer. */
final class Toolchain {
    static final boolean IS_GRADLE = System.getProperty("org.gradle.test.worker") != null;
    /** The directory for the files of all tests. */
    static final Path DIRECTORY =
        Path.of(IS_GRADLE ? "build" : "target", "zabsim").toAbsolutePath();
    static final Path BIN = Path.of(System.getProperty("java.home"), "bin");

    private Toolchain() {}

    /** Returns a regression's variables, and stores them for the commands that the user runs. */
    static synchronized Map<String, String> record(String classPath) throws IOException {
        Map<String, String> variables = new TreeMap<>(Map.of("ZABSIM_JAVA", BIN + "/java",
            "ZABSIM_JAVA_BIN", BIN.toString(), "ZABSIM_JAVA_PATH", classPath));
        StringBuilder text = new StringBuilder("# " + Path.of("").toRealPath() + "\n");
        variables.forEach((name, value) -> text.append(name + "=" + value + "\n"));
        replace(AgentJar.NAME, AgentJar.bytes());
        replace("toolchain.env", text.toString().getBytes(StandardCharsets.UTF_8));
        return variables;
    }

    /** Updates a file atomically, because other processes may be reading or writing it. */
    private static void replace(String name, byte[] bytes) throws IOException {
        Path file = Files.createDirectories(DIRECTORY).resolve(name);
        if (!Files.exists(file) || !Arrays.equals(Files.readAllBytes(file), bytes)) {
            Path temporary = DIRECTORY.resolve(name + "." + ProcessHandle.current().pid());
            Files.move(Files.write(temporary, bytes), file, StandardCopyOption.ATOMIC_MOVE);
        }
    }
}
