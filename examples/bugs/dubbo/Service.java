import static java.util.stream.Collectors.joining;

import java.net.InetAddress;
import java.util.Set;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.registry.RegistryFactory;
import org.apache.dubbo.registry.client.DefaultServiceInstance;
import org.apache.dubbo.registry.client.ServiceInstance;
import org.apache.dubbo.registry.client.event.ServiceInstancesChangedEvent;
import org.apache.dubbo.registry.client.event.listener.ServiceInstancesChangedListener;
import org.apache.dubbo.registry.zookeeper.ZookeeperServiceDiscovery;
import org.apache.dubbo.rpc.model.ApplicationModel;

/**
 * A provider or a consumer that uses Dubbo's ZooKeeper registry, without the RPC layer. Like
 * Dubbo 3 by default, the provider registers both its interface and its application instance.
 * Usage: Service SERVERS (provider | consumer)
 */
class Service {
    private static final String APPLICATION = "orders";
    private static final int FIRST_PORT = 20880;
    private static final long DEPLOYMENT_INTERVAL_MS = 30_000;

    private final ApplicationModel model = ApplicationModel.defaultModel();
    private final URL registry;
    private final ZookeeperServiceDiscovery discovery;

    private Service(String servers, String application) {
        model.getApplicationConfigManager().setApplication(new ApplicationConfig(application));
        registry = URL.valueOf("zookeeper://" + servers.replaceFirst(",", "?backup="))
                .setScopeModel(model);
        discovery = new ZookeeperServiceDiscovery(model, registry);
    }

    public static void main(String[] arguments) {
        try {
            if (arguments[1].equals("provider")) {
                new Service(arguments[0], APPLICATION).provide();
            } else {
                new Service(arguments[0], "shop").consume();
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1); // The registry's threads would keep the process alive.
        }
    }

    /** Registers the interface once. Replaces the instance periodically, as deployments do. */
    private void provide() throws Exception {
        String host = InetAddress.getLocalHost().getHostAddress();
        URL service = new URL("dubbo", host, FIRST_PORT, "example.Orders")
                .addParameter("timestamp", System.currentTimeMillis());
        model.getExtensionLoader(RegistryFactory.class).getExtension("zookeeper")
                .getRegistry(registry).register(service);
        System.out.println("registered");
        ServiceInstance previous = null;
        for (int port = FIRST_PORT; ; port++) {
            var instance = new DefaultServiceInstance(APPLICATION, host, port, model);
            try {
                discovery.doRegister(instance);
                if (previous != null) {
                    discovery.doUnregister(previous);
                }
                previous = instance;
            } catch (RuntimeException error) {
                System.out.println("deployment failed: " + error);
            }
            Thread.sleep(DEPLOYMENT_INTERVAL_MS);
        }
    }

    private void consume() throws InterruptedException {
        var printer = new ServiceInstancesChangedListener(Set.of(APPLICATION), discovery) {
            @Override
            public void onEvent(ServiceInstancesChangedEvent event) {
                if (event.getServiceName().equals(APPLICATION)) {
                    System.out.println(event.getServiceInstances().stream()
                            .map(ServiceInstance::getAddress)
                            .collect(joining(" ", "instances [", "]")));
                }
            }
        };
        discovery.addServiceInstancesChangedListener(printer);
        Thread.currentThread().join();
    }
}
