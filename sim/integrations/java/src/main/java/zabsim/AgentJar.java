package zabsim;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/** Packages {@link zabsim.agent.Assertions}, because the JVM loads an agent only from a jar. */
final class AgentJar {
    /** The name that the file must have, because its manifest refers to it. */
    static final String NAME = "agent.jar";
    private static final String MANIFEST = """
        Manifest-Version: 1.0
        Premain-Class: zabsim.agent.Assertions
        Boot-Class-Path: agent.jar
        Can-Redefine-Classes: true
        """;

    private AgentJar() {}

    static byte[] bytes() throws IOException {
        ByteArrayOutputStream file = new ByteArrayOutputStream();
        try (ZipOutputStream jar = new ZipOutputStream(file)) {
            add(jar, "META-INF/MANIFEST.MF", MANIFEST.getBytes(StandardCharsets.UTF_8));
            for (String type : List.of("Assertions", "ClassFile", "Halts")) {
                String name = "zabsim/agent/" + type + ".class";
                try (InputStream in = AgentJar.class.getResourceAsStream("/" + name)) {
                    add(jar, name, in.readAllBytes());
                }
            }
        }
        return file.toByteArray();
    }

    private static void add(ZipOutputStream jar, String name, byte[] bytes) throws IOException {
        ZipEntry entry = new ZipEntry(name);
        // The hosts read the jar, so its bytes must be the same whenever a seed runs.
        entry.setTimeLocal(LocalDateTime.of(2026, 1, 1, 0, 0));
        jar.putNextEntry(entry);
        jar.write(bytes);
    }
}
