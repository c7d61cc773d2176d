package zabsim;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;

/**
 * Saves a host's JaCoCo data periodically, for {@link Coverage}. JaCoCo itself saves only at exit,
 * which a crashed or endless host never reaches.
 */
final class CoverageRecorder {
    /** The system property that is true in runs that measure coverage. */
    static final String ENABLED = "zabsim.coverage";
    private static final long INTERVAL_NANOS = 250_000_000;

    /** The recording, or null if the run does not measure coverage. */
    private static OutputStream output;

    private CoverageRecorder() {}

    /** Starts to record in {@code directory}, if the run measures coverage. */
    static synchronized void start(Path directory, Host host) throws IOException {
        if (!Boolean.getBoolean(ENABLED)) {
            return;
        }
        Path file = directory.resolve(host.getRole() + "-" + host.getIndex() + ".exec");
        output = new FileOutputStream(file.toFile(), true);
        Thread thread = new Thread(() -> {
            while (true) {
                LockSupport.parkNanos(INTERVAL_NANOS);
                flush();
            }
        }, "zabsim-coverage");
        thread.setDaemon(true);
        thread.start();
    }

    /** Appends the probes that were hit since the last call. */
    static synchronized void flush() {
        if (output == null) {
            return;
        }
        try {
            Object agent = agent();
            output.write((byte[])
                agent.getClass().getMethod("getExecutionData", boolean.class).invoke(agent, true));
        } catch (IOException | ReflectiveOperationException error) {
            throw new IllegalStateException("cannot save the host's coverage", error);
        }
    }

    /** Returns this JVM's JaCoCo agent. */
    static Object agent() throws ReflectiveOperationException {
        return ClassLoader.getSystemClassLoader().loadClass("org.jacoco.agent.rt.RT")
            .getMethod("getAgent").invoke(null);
    }
}
