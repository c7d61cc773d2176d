package zabsim;

import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.engine.JupiterTestEngine;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs one test on a host with JUnit's launcher. */
final class HostLauncher implements TestExecutionListener {
    private static final Map<String, String> OVERRIDES = Map.of(
        // The build has evaluated the conditions, with variables and properties that hosts lack.
        "junit.jupiter.conditions.deactivate", "*",
        // A timeout limits the real time of all seeds, so it must not also limit virtual time.
        "junit.jupiter.execution.timeout.mode", "disabled",
        "junit.jupiter.execution.parallel.enabled", "false",
        "junit.platform.output.capture.stdout", "false",
        "junit.platform.output.capture.stderr", "false");

    private boolean hasPassed;
    private String skipReason;

    private HostLauncher() {}

    /** Runs the test, and returns the reason if it was skipped. A failure halts the JVM. */
    static Optional<String> run(String uniqueId) {
        HostLauncher listener = new HostLauncher();
        LauncherFactory.create(configuration()).execute(request(uniqueId).build(), listener);
        if (!listener.hasPassed && listener.skipReason == null) {
            throw new IllegalStateException("JUnit did not run " + uniqueId + " on the host");
        }
        return Optional.ofNullable(listener.skipReason);
    }

    /** Runs a test without the user's settings and extensions, only to initialize JUnit. */
    static void rehearse(String uniqueId) {
        try {
            LauncherFactory.create(configuration())
                .execute(request(uniqueId).enableImplicitConfigurationParameters(false).build());
        } catch (NoSuchMethodError olderLauncher) {
            // Launchers before 1.7 cannot ignore the user's settings.
        }
    }

    private static LauncherDiscoveryRequestBuilder request(String uniqueId) {
        return LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectUniqueId(uniqueId))
            .configurationParameters(OVERRIDES);
    }

    /** Leaves out the listeners and filters on the class path, which belong to the whole build. */
    private static LauncherConfig configuration() {
        LauncherConfig.Builder builder = LauncherConfig.builder()
            .enableTestEngineAutoRegistration(false).addTestEngines(new JupiterTestEngine())
            .enableTestExecutionListenerAutoRegistration(false);
        try {
            return builder.enablePostDiscoveryFilterAutoRegistration(false)
                .enableLauncherSessionListenerAutoRegistration(false)
                .enableLauncherDiscoveryListenerAutoRegistration(false).build();
        } catch (NoSuchMethodError olderLauncher) {
            // Launchers before 1.8, such as Surefire 2's, lack both the option and the feature.
            return builder.build();
        }
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Optional<Throwable> thrown = result.getThrowable();
        switch (result.getStatus()) {
            case SUCCESSFUL -> hasPassed |= test.isTest();
            case ABORTED -> skipReason = thrown.map(Throwable::getMessage).orElse("aborted");
            case FAILED -> HostMain.fail(thrown.orElseGet(IllegalStateException::new));
        }
    }
}
