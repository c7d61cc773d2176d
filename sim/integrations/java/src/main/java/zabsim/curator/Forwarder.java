package zabsim.curator;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.HashSet;
import java.util.Set;

/**
 * Forwards a loopback port to a simulated server. Curator's tests choose each server's port, and
 * expect a stopped server to refuse connections and free its port. {@code zabsim serve} keeps its
 * own ports open.
 */
final class Forwarder implements Closeable {
    private final ServerSocket listener = new ServerSocket();
    private final Set<Socket> sockets = new HashSet<>();
    private final int targetPort;
    private final Thread acceptor;

    Forwarder(String host, int port, int targetPort) throws IOException {
        this.targetPort = targetPort;
        try {
            listener.setReuseAddress(true);
            listener.bind(new InetSocketAddress(host, port), 1024);
        } catch (IOException error) {
            listener.close();
            throw error;
        }
        acceptor = spawn(this::accept);
    }

    private static Thread spawn(Runnable work) {
        Thread thread = new Thread(work, "zabsim-forwarder");
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    private void accept() {
        while (!listener.isClosed()) {
            Socket client = null;
            try {
                client = track(listener.accept());
                connect(client);
            } catch (IOException closedOrRefused) {
                discard(client);
            }
        }
    }

    private void connect(Socket client) throws IOException {
        Socket server = track(new Socket(InetAddress.getByName("127.0.0.1"), targetPort));
        spawn(() -> copy(client, server, true));
        spawn(() -> copy(server, client, false));
    }

    private Socket track(Socket socket) throws IOException {
        synchronized (sockets) {
            sockets.add(socket);
        }
        socket.setTcpNoDelay(true);
        return socket;
    }

    private void copy(Socket from, Socket to, boolean isFromClient) {
        try {
            from.getInputStream().transferTo(to.getOutputStream());
            if (isFromClient) {
                // The client may still read, for example the response to a four-letter word.
                to.shutdownOutput();
                return;
            }
        } catch (IOException reset) {
            // Closing both sockets passes the failure on to the other peer.
        }
        discard(from);
        discard(to);
    }

    private void discard(Socket socket) {
        synchronized (sockets) {
            sockets.remove(socket);
        }
        try {
            if (socket != null) {
                socket.close();
            }
        } catch (IOException ignored) {
            // The connection is unusable either way.
        }
    }

    /** Frees the port and closes all connections. */
    @Override
    public void close() throws IOException {
        listener.close();
        try {
            // The kernel frees the port only after the blocked accept call returns.
            acceptor.join();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
        synchronized (sockets) {
            Set.copyOf(sockets).forEach(this::discard);
        }
    }
}
