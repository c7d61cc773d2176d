import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.details.InstanceSerializer;

/**
 * CURATOR-452: a ServiceCache fails to start if an instance changes concurrently.
 *
 * <p>The cache's listener clears an instance's bytes before ServiceCacheImpl.start has read them.
 */
public class Curator452 {
    static final String INSTANCE = "/services/web/a";

    /** Stores only the ID, which avoids loading a JSON library. */
    static class Ids implements InstanceSerializer<Void> {
        @Override
        public byte[] serialize(ServiceInstance<Void> instance) {
            return instance.getId().getBytes();
        }

        @Override
        public ServiceInstance<Void> deserialize(byte[] bytes) {
            String id = new String(bytes);
            return new ServiceInstance<>("web", id, "a", 1, null, null, 0, null, null);
        }
    }

    public static void main(String[] arguments) throws Exception {
        CuratorFramework client =
                CuratorFrameworkFactory.newClient(arguments[0], new RetryOneTime(100));
        client.start();
        client.blockUntilConnected();
        var discovery = ServiceDiscoveryBuilder.builder(Void.class)
                .client(client).basePath("/services").serializer(new Ids()).build();
        discovery.start();
        client.create().creatingParentsIfNeeded().forPath(INSTANCE, "a".getBytes());
        for (int round = 0; round < 40; round++) {
            int delayMs = round;
            new Thread(() -> update(client, delayMs)).start();
            try (var cache = discovery.serviceCacheBuilder().name("web").build()) {
                cache.start();
                Thread.sleep(1000);
            } catch (NullPointerException error) {
                error.printStackTrace();
                System.out.println("FOUND CURATOR-452");
                break;
            }
        }
        System.exit(0);
    }

    static void update(CuratorFramework client, int delayMs) {
        try {
            Thread.sleep(delayMs);
            client.setData().forPath(INSTANCE, "a".getBytes());
        } catch (Exception error) {
            throw new IllegalStateException(error);
        }
    }
}
