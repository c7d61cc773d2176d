package zabsim;

import java.io.IOException;
import java.nio.charset.StandardCharsets;

/** Runs the regression tests that {@code zabsim adopt} stores. */
public final class Regressions {
    private Regressions() {}

    /**
     * Fails unless {@code zabsim verify} finds the failures to be fixed.
     *
     * @param failures the path of a failure, or of a directory of them
     * @throws IOException if zabsim cannot be started
     * @throws InterruptedException if the thread is interrupted
     */
    public static void verify(String failures) throws IOException, InterruptedException {
        var builder = new ProcessBuilder(Binary.find(), "verify", "--", failures);
        Class<?> caller =
            StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).getCallerClass();
        try {
            builder.environment().putAll(Toolchain.record(ClassPath.of(caller)));
        } catch (IllegalStateException outsideJunit) {
            // Only the regressions of JUnit tests need its launcher, and zabsim reports those.
        }
        Process process = builder.redirectErrorStream(true).start();
        try {
            byte[] output = process.getInputStream().readAllBytes();
            if (process.waitFor() != 0) {
                throw new AssertionError(new String(output, StandardCharsets.UTF_8).strip());
            }
        } finally {
            process.destroy();
        }
    }
}
