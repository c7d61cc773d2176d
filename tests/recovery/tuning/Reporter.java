import java.nio.charset.StandardCharsets;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryOneTime;

/**
 * Reports its status every five seconds, and counts all reporters every ten minutes.
 *
 * <p>Flaw: the twin lets a task's exception escape when Curator's retries are exhausted. The
 * executor then silently cancels every later execution of that task.
 */
class Reporter {
    static final boolean FLAWED = "flawed".equals(System.getenv("TWIN"));

    static Runnable logged(Callable<String> task) {
        return () -> {
            try {
                System.out.println(task.call());
            } catch (Exception error) {
                if (FLAWED) throw new IllegalStateException(error);
                System.out.println("task failed: " + error);
            }
        };
    }

    public static void main(String[] arguments) {
        String path = "/status/" + arguments[1];
        var client = CuratorFrameworkFactory.newClient(
                arguments[0], 6000, 2000, new RetryOneTime(200));
        client.start();
        var executor = Executors.newScheduledThreadPool(1);
        executor.scheduleWithFixedDelay(logged(() -> {
            byte[] status = ("at=" + System.currentTimeMillis()).getBytes(StandardCharsets.UTF_8);
            if (client.checkExists().forPath(path) == null) {
                client.create().creatingParentsIfNeeded().forPath(path);
            }
            return "reported status " + client.setData().forPath(path, status).getVersion();
        }), 0, 5, TimeUnit.SECONDS);
        executor.scheduleWithFixedDelay(
                logged(() -> client.getChildren().forPath("/status").size() + " reporters exist"),
                20, 600, TimeUnit.SECONDS);
    }
}
