package zabsim;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Passes a host's exception to the build's JVM, as a printed stack trace. */
final class HostException {
    /** The line after which the test driver takes a host's stderr for a stack trace. */
    private static final String UNCAUGHT = "zabsim: uncaught exception";
    private static final String FRAMEWORK = "(org\\.junit|java|jdk|zabsim)\\..*";
    private static final int DEPTH_MAX = 20;
    private static final String CAUSE = "Caused by: ";
    /** The driver replaces a tab with four spaces. */
    private static final Pattern FRAME =
        Pattern.compile(" {4}at (.+)\\.([^.(]+)\\((.*?)(?::(\\d{1,9}))?\\)");

    private HostException() {}

    static void print(Throwable error, PrintStream stderr) {
        Throwable cause = error;
        for (int depth = 0; cause != null && depth <= DEPTH_MAX; depth++) {
            removeLauncherFrames(cause);
            cause = cause.getCause();
        }
        // Another thread's line must not come between the two.
        synchronized (stderr) {
            stderr.println(UNCAUGHT);
            error.printStackTrace(stderr);
        }
    }

    /** Rebuilds the messages, frames and causes of an exception, so that IDEs can link to them. */
    static Throwable parse(List<?> lines) {
        StringBuilder message = new StringBuilder();
        List<StackTraceElement> frames = new ArrayList<>();
        Throwable cause = null;
        for (int at = 0; at < lines.size() && cause == null; at++) {
            String line = (String) lines.get(at);
            Matcher frame = FRAME.matcher(line);
            if (at == 0) {
                message.append(line.replaceFirst("^" + CAUSE, ""));
            } else if (line.startsWith(CAUSE)) {
                cause = parse(lines.subList(at, lines.size()));
            } else if (frame.matches()) {
                frames.add(new StackTraceElement(frame.group(1), frame.group(2), frame.group(3),
                    frame.group(4) == null ? -1 : Integer.parseInt(frame.group(4))));
            } else if (frames.isEmpty()) {
                message.append('\n').append(line);
            }
        }
        Throwable error = new Throwable(message.toString(), cause);
        error.setStackTrace(frames.toArray(StackTraceElement[]::new));
        return error;
    }

    /** A report quotes a host's last lines, which would otherwise all be JUnit's frames. */
    private static void removeLauncherFrames(Throwable error) {
        StackTraceElement[] stack = error.getStackTrace();
        for (int length = stack.length; length > 0; length--) {
            if (!stack[length - 1].getClassName().matches(FRAMEWORK)) {
                error.setStackTrace(Arrays.copyOf(stack, length));
                return;
            }
        }
    }
}
