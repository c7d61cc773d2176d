package zabsim;

import java.io.DataInputStream;
import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import zabsim.agent.ClassFile;

/**
 * The startup of a host, which seeds share through a checkpoint. It runs none of the user's code,
 * not even static initializers, because their random values would be the same in every seed.
 */
final class WarmUp {
    /** The system property that names the test's class, if the scenario has this warm-up. */
    static final String PROPERTY = "zabsim.warmUp";
    /** The length of the warm-up. Computation takes almost no virtual time, so this suffices. */
    static final int MILLIS = 50;

    /** A host that has not communicated runs up to 100 ms ahead, and would miss the new seed. */
    private static final int WAIT_MILLIS = MILLIS + 110;
    private static final int JITTER_NANOS_MAX = 10_000_000;
    /** A JVM that starts later than this into a run has been restarted. */
    private static final long FIRST_START_MILLIS_MAX = 2_000;
    /** More distant classes are rarely used, so loading them costs more than it saves. */
    private static final int CLASSES_MAX = 1000;

    private WarmUp() {}

    /** Prepares the JVM, and returns after the warm-up has ended. */
    static void run() throws IOException, InterruptedException {
        String test = System.getProperty(PROPERTY);
        if (test == null) {
            return;
        }
        // A generated file has the run's starting date.
        long runStartMillis = new File("/etc/hosts").lastModified() / 1000 * 1000;
        if (System.currentTimeMillis() - runStartMillis < FIRST_START_MILLIS_MAX) {
            HostLauncher.rehearse("[engine:junit-jupiter]/[class:zabsim.WarmUp]/[method:empty()]");
            preload(test);
        }
        Thread.sleep(WAIT_MILLIS);
        // The seed must decide which host starts first, and the time that seeds java.util.Random.
        try (var random = new DataInputStream(new FileInputStream("/dev/urandom"))) {
            LockSupport.parkNanos(Math.floorMod(random.readInt(), JITTER_NANOS_MAX));
        }
    }

    @Test
    void empty() {}

    /** Loads and links the classes that {@code test} refers to, in breadth-first order. */
    private static void preload(String test) {
        ClassLoader loader = ClassLoader.getSystemClassLoader();
        Queue<String> pending = new ArrayDeque<>(List.of(test));
        Set<String> seen = new HashSet<>(pending);
        for (int count = 0; count < CLASSES_MAX && !pending.isEmpty(); count++) {
            try {
                Class<?> type = Class.forName(pending.remove(), false, loader);
                // HotSpot links and verifies a class before it lists the members.
                type.getConstructors();
                if (!type.getModule().isNamed()) {
                    ClassFile.references(type).stream().filter(seen::add).forEach(pending::add);
                }
            } catch (ClassNotFoundException | IOException | LinkageError | SecurityException e) {
                // Libraries refer to optional dependencies. The test reports any that it needs.
            }
        }
    }
}
