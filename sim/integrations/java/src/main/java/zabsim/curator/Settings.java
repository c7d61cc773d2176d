package zabsim.curator;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.curator.test.InstanceSpec;

/** Translates an {@link InstanceSpec} and ZooKeeper's system properties into a scenario. */
final class Settings {
    /** Scenario keys by the name of the corresponding setting in zoo.cfg. */
    private static final Map<String, String> KEYS = Map.of(
        "initLimit", "init_limit",
        "syncLimit", "sync_limit",
        "snapCount", "snap_count",
        "maxClientCnxns", "connections_max",
        "extendedTypesEnabled", "extended_types",
        "enforceQuota", "enforce_quota",
        "localSessionsEnabled", "local_sessions",
        "localSessionsUpgradingEnabled", "upgrade_local_sessions");

    /** Settings that do not affect clients of a simulated server. */
    private static final Set<String> IGNORED =
        Set.of("admin.enableServer", "4lw.commands.whitelist", "clientPortAddress", "forceSync");

    private Settings() {}

    static String scenario(List<InstanceSpec> specs) {
        InstanceSpec spec = specs.get(0);
        boolean readOnly = Boolean.getBoolean("readonlymode.enabled");
        Map<String, Object> keys = new TreeMap<>();
        keys.put("name", "\"curator\"");
        keys.put("servers", specs.size());
        keys.put("read_only_mode", readOnly);
        keys.put("local_sessions", readOnly);
        keys.put("extended_types", Boolean.getBoolean("zookeeper.extendedTypesEnabled"));
        keys.put("enforce_quota", Boolean.getBoolean("zookeeper.enforceQuota"));
        int sweepMs = Integer.getInteger("znode.container.checkIntervalMs", 60_000);
        keys.put("sweep_interval", "\"" + sweepMs + "ms\"");
        if (spec.getTickTime() > 0) {
            keys.put("tick", "\"" + spec.getTickTime() + "ms\"");
            keys.put("session_timeout", "\"" + 10L * spec.getTickTime() + "ms\"");
        }
        if (spec.getMaxClientCnxns() >= 0) {
            keys.put("connections_max", spec.getMaxClientCnxns());
        }
        spec.getCustomProperties().forEach((name, value) -> {
            if (KEYS.containsKey(name)) {
                keys.put(KEYS.get(name), value);
            } else if (!IGNORED.contains(name)) {
                throw new IllegalArgumentException("error: unsupported custom property " + name
                    + "\nhint: zabsim supports " + new TreeMap<>(KEYS).keySet());
            }
        });
        StringBuilder text = new StringBuilder();
        keys.forEach((key, value) -> text.append(key).append(" = ").append(value).append('\n'));
        return text.toString();
    }
}
