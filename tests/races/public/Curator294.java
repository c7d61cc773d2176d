import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.ChildData;
import org.apache.curator.framework.recipes.cache.TreeCache;
import org.apache.curator.retry.RetryOneTime;

/**
 * CURATOR-294: a TreeCache returns the data of one version with the Stat of another.
 *
 * <p>The event thread stores them in two atomic references, which getCurrentData reads separately.
 */
@SuppressWarnings("deprecation") // Later releases deprecate TreeCache.
public class Curator294 {
    public static void main(String[] arguments) throws Exception {
        CuratorFramework client =
                CuratorFrameworkFactory.newClient(arguments[0], new RetryOneTime(100));
        client.start();
        client.blockUntilConnected();
        // The node's data is always its version.
        client.create().forPath("/config", "0".getBytes());
        TreeCache cache = new TreeCache(client, "/config");
        cache.start();
        Thread reader = new Thread(() -> read(cache));
        reader.start();
        for (int version = 1; version <= 200 && reader.isAlive(); version++) {
            client.setData().forPath("/config", Integer.toString(version).getBytes());
            Thread.sleep(100);
        }
        System.exit(0);
    }

    static void read(TreeCache cache) {
        try {
            while (isConsistent(cache.getCurrentData("/config"))) Thread.sleep(5);
            System.out.println("FOUND CURATOR-294");
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    static boolean isConsistent(ChildData node) {
        return node == null
                || Integer.parseInt(new String(node.getData())) == node.getStat().getVersion();
    }
}
