import java.io.File;
import java.util.concurrent.CompletableFuture;
import org.apache.bookkeeper.common.component.ComponentStarter;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.server.EmbeddedServer;
import org.apache.bookkeeper.server.conf.BookieConfiguration;

/** Runs a bookie with the settings in {@code bookie.conf}, and exits when it is not running. */
public final class Node {
    private Node() {}

    public static void main(String[] arguments) {
        try {
            ServerConfiguration settings = new ServerConfiguration();
            settings.loadConf(new File("bookie.conf").toURI().toURL());
            EmbeddedServer bookie =
                    EmbeddedServer.builder(new BookieConfiguration(settings)).build();
            CompletableFuture<Void> stopped =
                    ComponentStarter.startComponent(bookie.getLifecycleComponentStack());
            // Faults begin immediately, whereas a real installation has time to reach the disk.
            new ProcessBuilder("sync").start().waitFor();
            if (bookie.getBookieService().getServer().isRunning()) {
                stopped.get();
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
        // The bookie's threads would keep the JVM alive.
        System.exit(1);
    }
}
