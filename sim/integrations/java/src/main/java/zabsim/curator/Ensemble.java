package zabsim.curator;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.curator.test.InstanceSpec;
import zabsim.ZabsimCluster;

/** One {@code zabsim serve} process, whose servers start and stop individually. */
final class Ensemble {
    /** Open ensembles by data directory, so that a new server can resume a stopped one's data. */
    private static final Map<File, Ensemble> OPEN = new ConcurrentHashMap<>();

    private final List<File> directories;
    private final Forwarder[] forwarders;
    private final boolean[] crashed;
    private final List<Integer> ports = new ArrayList<>();
    private final ZabsimCluster cluster;

    /** Returns the open ensemble that has the data of all these servers, or a new one. */
    static Ensemble of(List<InstanceSpec> specs) throws IOException {
        List<File> directories = specs.stream().map(InstanceSpec::getDataDirectory).toList();
        Ensemble open = OPEN.get(directories.get(0));
        if (open != null && open.directories.containsAll(directories)) {
            return open;
        }
        Ensemble ensemble = new Ensemble(specs, directories);
        directories.forEach(directory -> OPEN.put(directory, ensemble));
        return ensemble;
    }

    private Ensemble(List<InstanceSpec> specs, List<File> directories) throws IOException {
        this.directories = directories;
        forwarders = new Forwarder[specs.size()];
        crashed = new boolean[specs.size()];
        // Curator's clients follow the addresses in /zookeeper/config.
        String advertised = specs.stream().map(Ensemble::address).collect(Collectors.joining(","));
        Path scenario = Files.createTempFile("zabsim", ".toml");
        try {
            Files.writeString(scenario, Settings.scenario(specs));
            cluster = new ZabsimCluster(scenario.toString(), "--advertise", advertised);
        } finally {
            Files.delete(scenario);
        }
        for (String address : cluster.getConnectString().split(",")) {
            ports.add(Integer.valueOf(address.substring(address.lastIndexOf(':') + 1)));
        }
    }

    static String address(InstanceSpec spec) {
        return spec.getHostname() + ":" + spec.getPort();
    }

    ZabsimCluster cluster() {
        return cluster;
    }

    synchronized void start(InstanceSpec spec) throws IOException {
        int index = directories.indexOf(spec.getDataDirectory());
        if (forwarders[index] != null) {
            return;
        }
        if (crashed[index]) {
            control("restart = \"s" + (index + 1) + "\"");
            crashed[index] = false;
        }
        if (crashed.length == 1) {
            control("wait leader");
        }
        forwarders[index] = new Forwarder(spec.getHostname(), spec.getPort(), ports.get(index));
    }

    synchronized void stop(InstanceSpec spec) throws IOException {
        int index = directories.indexOf(spec.getDataDirectory());
        if (forwarders[index] == null) {
            return;
        }
        forwarders[index].close();
        forwarders[index] = null;
        // Without `for`, the server would restart by itself.
        control("crash = \"s" + (index + 1) + "\"", "unsynced = \"kept\"", "for = \"24h\"");
        crashed[index] = true;
    }

    /** Sends a command even if the thread is interrupted, as it often is during cleanup. */
    private void control(String... lines) {
        boolean wasInterrupted = Thread.interrupted();
        try {
            cluster.control(lines);
        } finally {
            if (wasInterrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Ends the process and checks its history, unless a server is still running. */
    synchronized void closeIfStopped() throws IOException {
        boolean isStopped = IntStream.range(0, crashed.length).allMatch(i -> forwarders[i] == null);
        if (isStopped && OPEN.values().removeIf(ensemble -> ensemble == this)) {
            cluster.close();
        }
    }
}
