import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Uses one end of a DistributedQueue. Usage: Queue SERVERS (produce | consume) */
class Queue {
    private static class Text implements QueueSerializer<String> {
        @Override
        public byte[] serialize(String item) {
            return item.getBytes(UTF_8);
        }

        @Override
        public String deserialize(byte[] bytes) {
            return new String(bytes, UTF_8);
        }
    }

    private static class Printer implements QueueConsumer<String> {
        @Override
        public void consumeMessage(String item) {
            System.out.println("consumed " + item);
        }

        @Override
        public void stateChanged(CuratorFramework client, ConnectionState state) {}
    }

    public static void main(String[] arguments) throws Exception {
        var client = CuratorFrameworkFactory.newClient(
                arguments[0], new ExponentialBackoffRetry(1000, 3));
        client.start();
        client.blockUntilConnected();
        boolean produces = arguments[1].equals("produce");
        var consumer = produces ? null : new Printer();
        var queue = QueueBuilder.builder(client, consumer, new Text(), "/queue").buildQueue();
        queue.start();
        for (int item = 1; produces; item++) {
            queue.put("item " + item);
            System.out.println("put item " + item);
            Thread.sleep(2000);
        }
        Thread.currentThread().join();
    }
}
