import com.dangdang.ddframe.job.api.ShardingContext;
import com.dangdang.ddframe.job.api.simple.SimpleJob;
import com.dangdang.ddframe.job.config.JobCoreConfiguration;
import com.dangdang.ddframe.job.config.simple.SimpleJobConfiguration;
import com.dangdang.ddframe.job.lite.api.JobScheduler;
import com.dangdang.ddframe.job.lite.config.LiteJobConfiguration;
import com.dangdang.ddframe.job.reg.zookeeper.ZookeeperConfiguration;
import com.dangdang.ddframe.job.reg.zookeeper.ZookeeperRegistryCenter;

/** Runs its share of a job with two shards every five seconds. Usage: Worker SERVERS */
public class Worker implements SimpleJob {
    public static void main(String[] arguments) {
        // By default, Quartz contacts its vendor at startup.
        System.setProperty("org.terracotta.quartz.skipUpdateCheck", "true");
        try {
            var registry = new ZookeeperRegistryCenter(
                    new ZookeeperConfiguration(arguments[0], "jobs"));
            registry.init();
            var schedule = JobCoreConfiguration.newBuilder("billing", "0/5 * * * * ?", 2).build();
            var job = new SimpleJobConfiguration(schedule, Worker.class.getName());
            new JobScheduler(registry, LiteJobConfiguration.newBuilder(job).build()).init();
            // Like the server that usually embeds the job, the process outlives the scheduler.
            Thread.currentThread().join();
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1); // The scheduler's threads would keep the process alive.
        }
    }

    @Override
    public void execute(ShardingContext context) {
        System.out.println("processed shard " + context.getShardingItem());
    }
}
