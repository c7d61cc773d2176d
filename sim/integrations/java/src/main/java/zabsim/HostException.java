package zabsim;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectInputFilter;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;

/** Passes a host's exception to the build's JVM, through a file in the scenario's directory. */
final class HostException {
    private static final String FILE = "exception.ser";
    private static final String FRAMEWORK = "(org\\.junit|java|jdk|zabsim)\\..*";
    private static final int DEPTH_MAX = 20;

    private HostException() {}

    /** Creates the empty file. If a host created it, a replay would differ by finding it there. */
    static void prepare(Path directory) throws IOException {
        Files.write(directory.resolve(FILE), new byte[0]);
    }

    /** Prints {@code error}, and saves it in {@code directory}. */
    static void save(Throwable error, Path directory) throws IOException {
        Throwable cause = error;
        for (int depth = 0; cause != null && depth <= DEPTH_MAX; depth++) {
            removeLauncherFrames(cause);
            cause = cause.getCause();
        }
        error.printStackTrace();
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream out = new ObjectOutputStream(bytes)) {
            out.writeObject(serializableCopy(error, DEPTH_MAX));
        }
        // Truncating the file would take time only in a replay. The reader ignores extra bytes.
        Files.write(directory.resolve(FILE), bytes.toByteArray(), StandardOpenOption.CREATE);
    }

    /** Returns the exception that a host saved in {@code directory}, or null if there is none. */
    static Throwable load(Path directory) {
        Path file = directory.resolve(FILE);
        if (file.toFile().length() == 0) {
            return null;
        }
        try (ObjectInputStream in = new ObjectInputStream(Files.newInputStream(file))) {
            in.setObjectInputFilter(ObjectInputFilter.Config.createFilter("java.base/*;!*"));
            return (Throwable) in.readObject();
        } catch (IOException | ClassNotFoundException error) {
            return new IOException("cannot read the host's exception from " + file, error);
        }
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

    /** Copies the text and stack traces, because an exception's fields may not be serializable. */
    private static Throwable serializableCopy(Throwable error, int depth) {
        Throwable cause = error.getCause();
        Throwable copy = new Throwable(error.toString(),
            cause == null || depth == 0 ? null : serializableCopy(cause, depth - 1));
        copy.setStackTrace(error.getStackTrace());
        return copy;
    }
}
