import com.antithesis.sdk.Assert;
import com.antithesis.sdk.Lifecycle;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

/** Renews a lease, and asserts with the Antithesis SDK that it is never late. */
public final class Lease {
    public static void main(String[] arguments) throws InterruptedException {
        ObjectNode details = JsonNodeFactory.instance.objectNode();
        Lifecycle.setupComplete(details);
        long renewed = System.nanoTime();
        for (int renewal = 0; renewal < 20; renewal++) {
            Thread.sleep(500);
            long gap = System.nanoTime() - renewed;
            renewed += gap;
            details.put("gap_ms", gap / 1_000_000);
            Assert.always(gap < 2_000_000_000L, "java renews in time", details);
            Assert.sometimes(renewal > 0, "java renews again", details);
        }
    }
}
