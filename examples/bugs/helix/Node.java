import org.apache.helix.HelixManager;
import org.apache.helix.HelixManagerFactory;
import org.apache.helix.InstanceType;
import org.apache.helix.NotificationContext;
import org.apache.helix.manager.zk.ZKHelixAdmin;
import org.apache.helix.model.InstanceConfig;
import org.apache.helix.model.MasterSlaveSMD;
import org.apache.helix.model.Message;
import org.apache.helix.participant.statemachine.StateModel;
import org.apache.helix.participant.statemachine.StateModelFactory;
import org.apache.helix.participant.statemachine.StateModelInfo;
import org.apache.helix.participant.statemachine.Transition;

/**
 * A process of a Helix cluster that manages one replicated partition.
 * Usage: Node SERVERS (setup PARTICIPANTS | controller NAME | participant NAME)
 */
@SuppressWarnings("deprecation") // Helix 0.9 lacks the replacements.
public class Node {
    private static final String CLUSTER = "cluster";
    private static final String RESOURCE = "database";

    public static void main(String[] arguments) {
        try {
            switch (arguments[1]) {
                case "setup" -> createCluster(arguments[0], arguments[2].split(","));
                case "controller" -> serve(arguments[0], InstanceType.CONTROLLER, arguments[2]);
                default -> serve(arguments[0], InstanceType.PARTICIPANT, arguments[2]);
            }
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1); // Helix's threads would keep the process alive.
        }
    }

    private static void createCluster(String servers, String[] participants) {
        var admin = new ZKHelixAdmin(servers);
        admin.addCluster(CLUSTER, true);
        admin.addStateModelDef(CLUSTER, MasterSlaveSMD.name, MasterSlaveSMD.build());
        for (String name : participants) {
            admin.addInstance(CLUSTER, new InstanceConfig(name));
        }
        admin.addResource(CLUSTER, RESOURCE, 1, MasterSlaveSMD.name);
        admin.rebalance(CLUSTER, RESOURCE, participants.length);
        admin.close();
        System.out.println("created the cluster");
    }

    private static void serve(String servers, InstanceType type, String name) throws Exception {
        HelixManager manager = HelixManagerFactory.getZKHelixManager(CLUSTER, name, type, servers);
        if (type == InstanceType.PARTICIPANT) {
            manager.getStateMachineEngine()
                    .registerStateModelFactory(MasterSlaveSMD.name, new Replicas());
        }
        manager.connect();
        Thread.currentThread().join();
    }

    private static class Replicas extends StateModelFactory<Replica> {
        @Override
        public Replica createNewStateModel(String resource, String partition) {
            return new Replica();
        }
    }

    /** Prints each state that Helix assigns to this participant's replica. */
    @StateModelInfo(initialState = "OFFLINE", states = {"MASTER", "SLAVE", "OFFLINE"})
    public static class Replica extends StateModel {
        @Transition(from = "*", to = "*")
        public void onTransition(Message message, NotificationContext context) {
            System.out.println("became " + message.getToState());
        }

        @Override
        public void reset() {
            System.out.println("became OFFLINE");
        }
    }
}
