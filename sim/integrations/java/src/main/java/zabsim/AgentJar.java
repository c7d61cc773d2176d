package zabsim;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/** Packages {@link zabsim.agent.Assertions}, because the JVM loads an agent only from a jar. */
final class AgentJar {
    private static final String MANIFEST = """
        Manifest-Version: 1.0
        Premain-Class: zabsim.agent.Assertions
        Boot-Class-Path: agent.jar
        Can-Redefine-Classes: true
        """;

    private AgentJar() {}

    /** Writes the jar to {@code directory}, and returns its path. */
    static Path write(Path directory) throws IOException {
        Path file = directory.resolve("agent.jar");
        try (ZipOutputStream jar = new ZipOutputStream(Files.newOutputStream(file))) {
            add(jar, "META-INF/MANIFEST.MF", MANIFEST.getBytes(StandardCharsets.UTF_8));
            for (String type : List.of("Assertions", "ClassFile", "Halts")) {
                String name = "zabsim/agent/" + type + ".class";
                try (InputStream in = AgentJar.class.getResourceAsStream("/" + name)) {
                    add(jar, name, in.readAllBytes());
                }
            }
        }
        return file;
    }

    private static void add(ZipOutputStream jar, String name, byte[] bytes) throws IOException {
        ZipEntry entry = new ZipEntry(name);
        // The hosts read the jar, so its bytes must be the same whenever a seed runs.
        entry.setTimeLocal(LocalDateTime.of(2026, 1, 1, 0, 0));
        jar.putNextEntry(entry);
        jar.write(bytes);
    }
}
