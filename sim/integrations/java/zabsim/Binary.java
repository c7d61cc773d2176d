package zabsim;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/** Locates the {@code zabsim} command. */
final class Binary {
    private static Path extracted;

    private Binary() {}

    /**
     * Returns the first of: the {@code ZABSIM} system property, the {@code ZABSIM} environment
     * variable, this platform's binary on the class path, and a name to look up on the PATH.
     */
    static synchronized String find() throws IOException {
        String configured = System.getProperty("ZABSIM", System.getenv("ZABSIM"));
        if (configured != null) {
            return configured;
        }
        if (extracted == null) {
            try (InputStream bundled = Binary.class.getResourceAsStream(resourceName())) {
                if (bundled == null) {
                    return "zabsim";
                }
                extracted = extract(bundled);
            }
        }
        return extracted.toString();
    }

    private static String resourceName() {
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT).replace(" ", "");
        String architecture = System.getProperty("os.arch").replace("amd64", "x86_64");
        return "bin/" + system + "-" + architecture + "/zabsim";
    }

    /** Copies the binary to a directory that only this user can access, until the JVM exits. */
    private static Path extract(InputStream bundled) throws IOException {
        Path directory = Files.createTempDirectory("zabsim.bin");
        Path file = directory.resolve("zabsim");
        directory.toFile().deleteOnExit();
        file.toFile().deleteOnExit();
        Files.copy(bundled, file);
        if (!file.toFile().setExecutable(true) || !Files.isExecutable(file)) {
            throw new IOException("error: cannot execute " + file
                + "\nhint: set java.io.tmpdir to a file system that allows it, or set ZABSIM");
        }
        return file;
    }
}
