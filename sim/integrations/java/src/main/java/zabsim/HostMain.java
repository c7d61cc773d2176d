package zabsim;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectOutputStream;
import java.io.PrintStream;
import java.lang.annotation.Annotation;
import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import zabsim.agent.Assertions;
import zabsim.agent.Halts;

/** The entry point of each JVM in the simulation. Runs one test method. */
final class HostMain {
    /** The original stdout, because a test may replace {@code System.out}. */
    private static final PrintStream STDOUT = System.out;

    /** The first assertion that failed outside the test's thread, or null. */
    private static final AtomicReference<AssertionError> LOST_ASSERTION = new AtomicReference<>();

    private static final String EXITED = "the host exited before the test method returned";

    private static volatile boolean hasReturned;

    private HostMain() {}

    static void report(String line) {
        STDOUT.println(line);
        STDOUT.flush();
    }

    /** Takes the class, method, parameter types, connection string, index and exception file. */
    public static void main(String[] arguments) {
        Path exceptionFile = Path.of(arguments[5]);
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error, exceptionFile));
        watchAssertions(exceptionFile);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> checkExit(exceptionFile)));
        Halts.listen(() -> checkHalt(exceptionFile));
        try {
            Class<?> type = Class.forName(arguments[0]);
            Method test = ReflectionSupport.findMethod(type, arguments[1], arguments[2]).get();
            run(type, test, new Host(arguments[3], Integer.parseInt(arguments[4])));
        } catch (Throwable thrown) {
            boolean isWrapped = thrown instanceof InvocationTargetException;
            fail(isWrapped ? thrown.getCause() : thrown, exceptionFile);
        }
        hasReturned = true;
        // Client libraries can leave non-daemon threads running.
        System.exit(0);
    }

    /** Fails the host if an assertion fails in another thread, where a library may catch it. */
    private static void watchAssertions(Path exceptionFile) {
        Thread test = Thread.currentThread();
        Assertions.listen(error -> {
            if (Thread.currentThread() != test && !Assertions.isExpected(error)
                    && LOST_ASSERTION.compareAndSet(null, error)) {
                new Thread(() -> {
                    // Let the constructor of a subclass finish first.
                    LockSupport.parkNanos(1_000_000);
                    fail(error, exceptionFile);
                }).start();
            }
        });
    }

    /** Fails an exiting host that has not passed. A fault's SIGTERM calls no {@code exit}. */
    private static void checkExit(Path exceptionFile) {
        if (LOST_ASSERTION.get() != null) {
            fail(LOST_ASSERTION.get(), exceptionFile);
        }
        if (hasReturned) {
            return;
        }
        for (StackTraceElement[] stack : Thread.getAllStackTraces().values()) {
            StackTraceElement[] calls = Arrays.stream(stack)
                .dropWhile(call -> !call.getClassName().equals(Runtime.class.getName())
                    || !call.getMethodName().equals("exit"))
                .toArray(StackTraceElement[]::new);
            if (calls.length > 0) {
                Throwable error = new IllegalStateException(EXITED);
                error.setStackTrace(calls);
                fail(error, exceptionFile);
            }
        }
    }

    /** Fails a halting host that has not passed. After SIGTERM, a shutdown hook may halt. */
    private static void checkHalt(Path exceptionFile) {
        boolean isFailing = Thread.holdsLock(HostMain.class);
        if (isFailing) {
            return;
        }
        checkExit(exceptionFile);
        if (!hasReturned && !isShuttingDown()) {
            fail(new IllegalStateException(EXITED), exceptionFile);
        }
    }

    private static boolean isShuttingDown() {
        try {
            Runtime.getRuntime().removeShutdownHook(Thread.currentThread());
            return false;
        } catch (IllegalStateException shuttingDown) {
            return true;
        }
    }

    /** Reports the error and exits. Shutdown hooks are skipped, because one may be the caller. */
    private static synchronized void fail(Throwable error, Path exceptionFile) {
        try {
            error.printStackTrace();
            save(error, exceptionFile);
        } catch (IOException unsaved) {
            unsaved.printStackTrace();
        } finally {
            Runtime.getRuntime().halt(1);
        }
    }

    private static void run(Class<?> type, Method test, Host host) throws Exception {
        Constructor<?> constructor = type.getDeclaredConstructor();
        constructor.setAccessible(true);
        callAll(type, BeforeAll.class, null, host);
        Object instance = constructor.newInstance();
        callAll(type, BeforeEach.class, instance, host);
        call(test, instance, host);
        callAll(type, AfterEach.class, instance, host);
        callAll(type, AfterAll.class, null, host);
    }

    private static void callAll(
            Class<?> type, Class<? extends Annotation> phase, Object instance, Host host)
            throws Exception {
        HierarchyTraversalMode order = phase == BeforeAll.class || phase == BeforeEach.class
            ? HierarchyTraversalMode.TOP_DOWN : HierarchyTraversalMode.BOTTOM_UP;
        for (Method method : AnnotationSupport.findAnnotatedMethods(type, phase, order)) {
            call(method, instance, host);
        }
    }

    private static void call(Method method, Object instance, Host host) throws Exception {
        if (!Arrays.stream(method.getParameterTypes()).allMatch(Host.class::equals)) {
            throw new IllegalArgumentException("error: unsupported parameter of " + method
                + "\nhint: in the simulation, a method can take only a zabsim.Host");
        }
        Object[] arguments = new Object[method.getParameterCount()];
        Arrays.fill(arguments, host);
        method.setAccessible(true);
        method.invoke(instance, arguments);
    }

    /** Saves the exception for the JVM that runs JUnit. */
    private static void save(Throwable error, Path file) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(bytes)) {
            out.writeObject(serializableCopy(error, 20));
        }
        Files.write(file, bytes.toByteArray());
    }

    /** Copies the text and stack traces, because an exception's fields may not be serializable. */
    private static Throwable serializableCopy(Throwable error, int depth) {
        Throwable cause = error.getCause();
        Throwable copy = new Throwable(error.toString(),
            cause == null || depth == 0 ? null : serializableCopy(cause, depth - 1));
        copy.setStackTrace(error.getStackTrace());
        return copy;
    }
}
