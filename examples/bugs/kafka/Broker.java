import org.apache.kafka.common.utils.Exit;

/**
 * Runs a broker, and reports if a background thread shuts it down. Legitimate exits differ: a
 * failed startup exits from the main thread, and a disk failure halts the JVM.
 * Usage: Broker PROPERTIES
 */
class Broker {
    public static void main(String[] arguments) {
        Thread main = Thread.currentThread();
        Exit.setExitProcedure((status, message) -> {
            Thread caller = Thread.currentThread();
            if (caller != main) {
                System.out.println("violation: " + caller.getName() + " shuts the broker down");
            }
            System.exit(status);
        });
        kafka.Kafka.main(arguments);
    }
}
