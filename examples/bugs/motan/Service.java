import static java.util.stream.Collectors.joining;

import com.weibo.api.motan.registry.Registry;
import com.weibo.api.motan.registry.zookeeper.ZookeeperRegistryFactory;
import com.weibo.api.motan.rpc.URL;

/**
 * A server or a client that uses Motan's ZooKeeper registry, without the RPC layer.
 * Usage: Service SERVERS NAME
 */
class Service {
    private static final String INTERFACE = "example.Orders";
    private static final int PORT = 8002;

    public static void main(String[] arguments) {
        try {
            run(arguments[0], arguments[1]);
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1); // The registry's threads would keep the process alive.
        }
    }

    private static void run(String servers, String name) throws InterruptedException {
        var location = new URL("zookeeper", "ensemble", 2181, Registry.class.getName());
        location.addParameter("address", servers);
        var registry = new ZookeeperRegistryFactory().getRegistry(location);
        var service = new URL("motan", name, PORT, INTERFACE);
        if (name.startsWith("server")) {
            registry.register(service);
            registry.available(service);
            System.out.println("available");
        } else {
            registry.subscribe(service, (source, found) -> System.out.println(found.stream()
                    .map(URL::getServerPortStr).collect(joining(" ", "servers [", "]"))));
        }
        Thread.currentThread().join();
    }
}
