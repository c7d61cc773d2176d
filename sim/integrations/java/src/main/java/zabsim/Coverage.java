package zabsim;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Adds what {@link CoverageRecorder} recorded on the hosts to the JaCoCo agent of the build's JVM.
 * Appending to the agent's file would not suffice, because the agent may overwrite it at exit.
 */
final class Coverage {
    private static final Pattern AGENT =
        Pattern.compile("-javaagent:([^=]*jacoco[^=/]*\\.jar)(?:=(.*))?");
    /** Libraries that take most of the time to instrument. */
    private static final String EXCLUDES = "org.junit.*:org.mockito.*:net.bytebuddy.*:zabsim.*";

    // The types of the blocks in JaCoCo's execution data.
    private static final int HEADER = 0x01;
    private static final int SESSION = 0x10;
    private static final int CLASS = 0x11;

    private Coverage() {}

    /** Returns the JVM options that make a host record coverage, or none if the build does not. */
    static List<String> hostOptions(ZabsimTest settings) {
        if (List.of(settings.jvmOptions()).stream().anyMatch(AGENT.asMatchPredicate())) {
            return List.of();
        }
        for (String argument : ManagementFactory.getRuntimeMXBean().getInputArguments()) {
            Matcher agent = AGENT.matcher(argument);
            if (agent.matches()) {
                return List.of("-D" + CoverageRecorder.ENABLED + "=true", "-javaagent:"
                    + Path.of(agent.group(1)).toAbsolutePath() + "=" + options(agent.group(2)));
            }
        }
        return List.of();
    }

    /** Keeps the build's class filters, but none of its outputs. {@code build} may be null. */
    private static String options(String build) {
        String options = "output=none,sessionid=host";
        String excludes = "excludes=" + EXCLUDES;
        for (String option : (build == null ? "" : build).split(",")) {
            if (option.startsWith("excludes=")) {
                excludes = option + ":" + EXCLUDES;
            } else if (option.matches("(includes|exclclassloader|inclnolocationclasses)=.*")) {
                options += "," + option;
            }
        }
        return options + "," + excludes;
    }

    /** Merges the recordings in {@code directory}. */
    static void merge(Path directory) throws IOException, ReflectiveOperationException {
        // JaCoCo has no API that adds data, and each version renames its internal package.
        Object agent = CoverageRecorder.agent();
        Object data = agent.getClass().getMethod("getData").invoke(agent);
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "*.exec")) {
            for (Path file : files) {
                var in = new DataInputStream(new ByteArrayInputStream(Files.readAllBytes(file)));
                while (in.available() > 0) {
                    mergeBlock(in, data);
                }
            }
        }
    }

    private static void mergeBlock(DataInputStream in, Object data)
            throws IOException, ReflectiveOperationException {
        switch (in.readByte()) {
            case HEADER -> in.skipNBytes(2 * Character.BYTES);
            case SESSION -> in.skipNBytes(in.readUnsignedShort() + 2 * Long.BYTES);
            case CLASS -> {
                Object entry = data.getClass()
                    .getMethod("getExecutionData", Long.class, String.class, int.class)
                    .invoke(data, in.readLong(), in.readUTF(), readVarInt(in));
                var probes = (boolean[]) entry.getClass().getMethod("getProbes").invoke(entry);
                BitSet hits = BitSet.valueOf(in.readNBytes((probes.length + 7) / 8));
                hits.stream().forEach(index -> probes[index] = true);
            }
            default -> throw new IOException("unknown format of JaCoCo's execution data");
        }
    }

    private static int readVarInt(DataInputStream in) throws IOException {
        int low = in.readUnsignedByte();
        return low < 0x80 ? low : low & 0x7f | readVarInt(in) << 7;
    }
}
