import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes numbered records, or checks them. Usage: Records BROKERS (produce ACKS | check). */
public class Records {
    private static final TopicPartition PARTITION = new TopicPartition("records", 0);
    /** One line for each acknowledged record, on a volume that the check also mounts. */
    private static final Path ACKNOWLEDGED = Path.of("shared/acknowledged");

    public static void main(String[] arguments) throws IOException, InterruptedException {
        if (arguments[1].equals("produce")) {
            produce(Map.of("bootstrap.servers", arguments[0], "acks", arguments[2]));
        }
        int lost = countLost(Map.of("bootstrap.servers", arguments[0]));
        System.err.println("lost " + lost + " acknowledged records");
        System.exit(lost == 0 ? 0 : 1);
    }

    private static void produce(Map<String, Object> settings)
            throws IOException, InterruptedException {
        var text = new StringSerializer();
        var producer = new KafkaProducer<>(settings, text, text);
        for (long number = 0; ; number++) {
            try {
                producer.send(new ProducerRecord<>(PARTITION.topic(), "" + number)).get();
                Files.writeString(ACKNOWLEDGED, number + "\n", CREATE, APPEND);
                System.out.println("acknowledged " + number);
            } catch (ExecutionException error) {
                System.out.println("record " + number + " is in doubt: " + error.getCause());
            }
            Thread.sleep(250);
        }
    }

    private static int countLost(Map<String, Object> settings)
            throws IOException, InterruptedException {
        Set<String> missing = new HashSet<>(Files.readAllLines(ACKNOWLEDGED));
        // With acks=1, the latest records become visible only when they are replicated.
        Thread.sleep(1_000);
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.assign(List.of(PARTITION));
            consumer.seekToBeginning(List.of(PARTITION));
            long end = consumer.endOffsets(List.of(PARTITION)).get(PARTITION);
            while (consumer.position(PARTITION) < end) {
                consumer.poll(Duration.ofSeconds(1)).forEach(it -> missing.remove(it.value()));
            }
        }
        return missing.size();
    }
}
