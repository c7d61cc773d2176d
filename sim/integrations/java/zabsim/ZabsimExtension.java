package zabsim;

import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.opentest4j.TestAbortedException;

/**
 * Provides a {@link ZabsimCluster} parameter to the tests of a class that has {@code
 * @ExtendWith(ZabsimExtension.class)}. Each test starts with an empty tree and no faults, and fails
 * if a response violates ZooKeeper's guarantees or if claims overlap.
 *
 * <p>Consecutive tests reuse one ensemble, and concurrent tests get separate ones. If a constructor
 * or a {@code @BeforeAll} method takes the ensemble, the class's tests use it one at a time.
 */
public final class ZabsimExtension
        implements BeforeEachCallback, AfterTestExecutionCallback, ParameterResolver {
    /** The system property with a host's number, which is set only inside the simulation. */
    static final String HOST_PROPERTY = "zabsim.host";

    /** A class may also have simulated tests, whose hosts must not start another ensemble. */
    private static final boolean IS_ON_HOST = System.getProperty(HOST_PROPERTY) != null;

    @Override
    public void beforeEach(ExtensionContext context) {
        if (IS_ON_HOST) {
            return;
        }
        ClusterPool.leaseForTest(context).begin(context.getDisplayName());
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        if (IS_ON_HOST) {
            return;
        }
        ZabsimCluster cluster = ClusterPool.lease(context);
        // JUnit reports a violation in addition to the test's own failure.
        cluster.end();
        Throwable failure = context.getExecutionException().orElse(null);
        if (failure != null && !(failure instanceof TestAbortedException)) {
            System.err.println(context.getDisplayName() + " failed\n" + cluster.keepRun());
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == ZabsimCluster.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        if (IS_ON_HOST) {
            throw new IllegalArgumentException("error: a simulated host has no ZabsimCluster"
                + "\nhint: take a zabsim.Host, or move the @ZabsimTest method to another class");
        }
        return ClusterPool.lease(context);
    }
}
