package zabsim;

import java.io.PrintStream;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import zabsim.agent.Assertions;
import zabsim.agent.Halts;

/** The entry point of each JVM in the simulation. Reports how its test ends. */
final class HostMain {
    /** The original streams, because a test may replace them. */
    private static final PrintStream STDOUT = System.out;
    private static final PrintStream STDERR = System.err;

    /** The start of the line with which a host reports the reason for a skip. */
    private static final String SKIP = "zabsim: skip ";
    /** The exit code of a host that has printed that line. */
    private static final int SKIP_EXIT_CODE = 77;

    /** The first assertion that failed outside the test's thread, or null. */
    private static final AtomicReference<AssertionError> LOST_ASSERTION = new AtomicReference<>();

    private static final String EXITED = "the host exited before the test method returned";

    private static volatile boolean hasReturned;
    private static Host host;

    private HostMain() {}

    static void report(String line) {
        STDOUT.println(line);
        STDOUT.flush();
    }

    /** Returns the host on which this JVM runs, or null in the build's JVM. */
    static Host host() {
        return host;
    }

    /** Takes the test's unique ID, the connection string and the scenario's directory. */
    public static void main(String[] arguments) {
        host = new Host(arguments[1], Integer.getInteger(ZabsimExtension.HOST_PROPERTY));
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        watchAssertions();
        Runtime.getRuntime().addShutdownHook(new Thread(HostMain::checkExit));
        Halts.listen(HostMain::checkHalt);
        try {
            WarmUp.run();
            CoverageRecorder.start(Path.of(arguments[2]), host);
            Optional<String> skip = HostLauncher.run(arguments[0]);
            // The test may have printed an incomplete line.
            skip.ifPresent(reason -> report("\n" + SKIP + reason.replace('\n', ' ')));
            CoverageRecorder.flush();
            hasReturned = true;
            // Client libraries can leave non-daemon threads running.
            System.exit(skip.isPresent() ? SKIP_EXIT_CODE : 0);
        } catch (Throwable thrown) {
            fail(thrown);
        }
    }

    /** Fails the host if an assertion fails in another thread, where a library may catch it. */
    private static void watchAssertions() {
        Thread test = Thread.currentThread();
        Assertions.listen(error -> {
            if (Thread.currentThread() != test && !Assertions.isExpected(error)
                    && LOST_ASSERTION.compareAndSet(null, error)) {
                new Thread(() -> {
                    // Let the constructor of a subclass finish first.
                    LockSupport.parkNanos(1_000_000);
                    fail(error);
                }).start();
            }
        });
    }

    /** Fails an exiting host that has not passed. A fault's SIGTERM calls no {@code exit}. */
    private static void checkExit() {
        if (LOST_ASSERTION.get() != null) {
            fail(LOST_ASSERTION.get());
        }
        if (hasReturned) {
            return;
        }
        // These stacks lack virtual threads, so only a signal's handler shows an innocent exit.
        Throwable error = new IllegalStateException(EXITED);
        boolean isSignaled = false;
        for (StackTraceElement[] stack : Thread.getAllStackTraces().values()) {
            StackTraceElement[] calls = Arrays.stream(stack)
                .dropWhile(call -> !call.getClassName().equals(Runtime.class.getName())
                    || !call.getMethodName().equals("exit"))
                .toArray(StackTraceElement[]::new);
            if (calls.length > 0) {
                error.setStackTrace(calls);
                fail(error);
            }
            isSignaled |= Arrays.stream(stack)
                .anyMatch(call -> call.getClassName().startsWith("java.lang.Terminator"));
        }
        if (!isSignaled) {
            fail(error);
        }
    }

    /** Fails a halting host that has not passed. After SIGTERM, a shutdown hook may halt. */
    private static void checkHalt() {
        boolean isFailing = Thread.holdsLock(HostMain.class);
        if (!isFailing) {
            checkExit();
        }
    }

    /** Reports the error and exits. Shutdown hooks are skipped, because one may be the caller. */
    static synchronized void fail(Throwable error) {
        try {
            HostException.print(error, STDERR);
            CoverageRecorder.flush();
        } finally {
            Runtime.getRuntime().halt(1);
        }
    }
}
