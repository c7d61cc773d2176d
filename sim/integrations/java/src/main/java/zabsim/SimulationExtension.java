package zabsim;

import java.lang.reflect.Method;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.opentest4j.TestAbortedException;

/**
 * The extension of a {@link ZabsimTest} method. In the build's JVM, it replaces the method and its
 * per-test setup by a simulation. On a host, it lets them run and provides the {@link Host}.
 */
final class SimulationExtension implements InvocationInterceptor, ParameterResolver,
        AfterTestExecutionCallback, AfterEachCallback {
    /** Null in the build's JVM. */
    private final Host host = HostMain.host();

    @Override
    public void interceptTestMethod(Invocation<Void> invocation,
            ReflectiveInvocationContext<Method> call, ExtensionContext context) throws Throwable {
        proceedOnHost(invocation);
        if (host == null) {
            new Simulation(new Scenario(context)).run();
        }
    }

    @Override
    public void interceptBeforeEachMethod(Invocation<Void> invocation,
            ReflectiveInvocationContext<Method> call, ExtensionContext context) throws Throwable {
        proceedOnHost(invocation);
    }

    @Override
    public void interceptAfterEachMethod(Invocation<Void> invocation,
            ReflectiveInvocationContext<Method> call, ExtensionContext context) throws Throwable {
        haltIfFailed(context);
        proceedOnHost(invocation);
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        haltIfFailed(context);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        haltIfFailed(context);
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == Host.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return host;
    }

    private void proceedOnHost(Invocation<Void> invocation) throws Throwable {
        if (host == null) {
            invocation.skip();
        } else {
            invocation.proceed();
        }
    }

    /** Skips a failed host's teardown, because a hang or a crash there would hide the failure. */
    private void haltIfFailed(ExtensionContext context) {
        if (host != null) {
            context.getExecutionException().filter(error -> !isAssumption(error))
                .ifPresent(HostMain::fail);
        }
    }

    /** Jupiter also accepts the assumptions of JUnit 4. */
    private static boolean isAssumption(Throwable error) {
        return error instanceof TestAbortedException
            || error.getClass().getName().equals("org.junit.AssumptionViolatedException");
    }
}
