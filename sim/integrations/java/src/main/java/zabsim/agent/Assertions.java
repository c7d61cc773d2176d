package zabsim.agent;

import java.io.IOException;
import java.lang.instrument.ClassDefinition;
import java.lang.instrument.Instrumentation;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * A Java agent that reports failed assertions at the moment of their creation. Not a public API.
 *
 * <p>ZooKeeper's client and Curator catch and log whatever a watcher throws, and executors store
 * what a task throws, so no uncaught exception handler sees those assertions. The agent adds a call
 * to the constructors of {@link AssertionError}. It must therefore be on the boot class path.
 */
public final class Assertions {
    private static volatile Consumer<AssertionError> listener;

    private Assertions() {}

    /** Installs this hook and the one of {@link Halts}. The JVM calls this method before {@code main}. */
    public static void premain(String options, Instrumentation jvm) throws Exception {
        byte[] hooked = ClassFile.read(AssertionError.class).withConstructorHook(
            internalName(Assertions.class), "created", "(Ljava/lang/AssertionError;)V");
        jvm.redefineModule(AssertionError.class.getModule(), Set.of(Assertions.class.getModule()),
            Map.of(), Map.of(), Set.of(), Map.of());
        byte[] runtime = ClassFile.read(Runtime.class)
            .withCallRedirected("beforeHalt", internalName(Halts.class));
        jvm.redefineClasses(new ClassDefinition(AssertionError.class, hooked),
            new ClassDefinition(Runtime.class, runtime));
    }

    /** Passes each new assertion error to {@code consumer}, while its constructor is running. */
    public static void listen(Consumer<AssertionError> consumer) {
        listener = consumer;
    }

    /** The hook. It can run twice for one error, because constructors call each other. */
    public static void created(AssertionError error) {
        if (listener != null) {
            listener.accept(error);
        }
    }

    /**
     * Whether a method on this thread's stack expects {@code error}, as a retry loop or Awaitility
     * does. Such a method catches an assertion error by name, rather than any {@link Throwable}.
     */
    public static boolean isExpected(AssertionError error) {
        return StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
            .walk(frames -> frames.anyMatch(frame -> expects(frame, error.getClass())));
    }

    private static boolean expects(StackWalker.StackFrame frame, Class<?> thrown) {
        if (frame.getMethodName().matches("assertThrows(Exactly)?|catchThrowable")) {
            return true;
        }
        try {
            ClassFile file = ClassFile.read(frame.getDeclaringClass());
            String method = frame.getMethodName() + frame.getDescriptor();
            for (Class<?> type = thrown; type != Error.class; type = type.getSuperclass()) {
                if (file.catches(method, frame.getByteCodeIndex(), internalName(type))) {
                    return true;
                }
            }
            return false;
        } catch (IOException generatedClass) {
            return false;
        }
    }

    static String internalName(Class<?> type) {
        return type.getName().replace('.', '/');
    }
}
