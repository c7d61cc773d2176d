package zabsim.agent;

/**
 * Reports calls of {@link Runtime#halt}, which runs no shutdown hook. Not a public API.
 *
 * <p>That method first calls {@code Shutdown.beforeHalt}, which only notifies the flight recorder.
 * The agent redirects the call to this class.
 */
public final class Halts {
    private static volatile Runnable listener;

    private Halts() {}

    /** Runs {@code action} in each thread that is about to halt the JVM. */
    public static void listen(Runnable action) {
        listener = action;
    }

    /** The hook. */
    public static void beforeHalt() {
        if (listener != null) {
            listener.run();
        }
    }
}
