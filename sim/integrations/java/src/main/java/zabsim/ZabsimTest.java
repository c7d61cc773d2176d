package zabsim;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Runs a test method in the deterministic simulation, once for each seed. Requires x86-64 Linux.
 *
 * <p>Each host is a separate JVM in which JUnit runs the method, with its lifecycle methods and
 * extensions. The method, {@code @BeforeEach} and {@code @AfterEach} can take a {@link Host}.
 * Constructors, extensions, {@code @BeforeAll} and {@code @AfterAll} also run in the build's JVM,
 * where the system property {@code zabsim.host} is unset.
 *
 * <p>The test fails if a host throws in any thread or exits, if claims overlap, or if any other
 * check fails. An assertion also counts in a watcher or an executor's task, unless a caller catches
 * {@link AssertionError} by name. A failed assumption skips the seed.
 *
 * <p>The system properties or environment variables {@code ZABSIM_SEED} (one seed) and {@code
 * ZABSIM_SEEDS} (a range such as {@code 1..500}) override {@link #seeds}.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
@Test
@ExtendWith(SimulationExtension.class)
public @interface ZabsimTest {
    /** The number of runs, whose seeds start at 1. */
    int seeds() default 20;

    /** The number of hosts that run the method concurrently. */
    int hosts() default 2;

    /** The number of ZooKeeper servers. */
    int servers() default 3;

    /** The profile of random faults: calm, standard, swarm or any. */
    String faults() default "standard";

    /** The length of the fault period in virtual time. Hosts get 30 more seconds to finish. */
    String duration() default "60s";

    /** Whether every host must return from the method. Use false for an endless loop. */
    boolean mustFinish() default true;

    /**
     * Whether to fail, instead of warning, if the hosts cannot connect, check nothing or meet no
     * fault, or if a restart hides a failure that no fault explains.
     */
    boolean strict() default true;

    /** Additional JVM options for the hosts, which inherit no system properties. */
    String[] jvmOptions() default {};

    /**
     * Files and directories of the project to copy into each host's working directory. The default
     * is {@code pom.xml}, {@code src/main/resources} and {@code src/test/resources}, each if it has
     * at most 16 MiB. There is no default if {@link #program} sets {@code files}.
     */
    String[] files() default {};

    /** Additional lines for the scenario file: top-level keys, then tables such as faults. */
    String scenario() default "";

    /** Additional keys for the {@code [[program]]} table of {@link #hosts}, such as jaas. */
    String program() default "";

    /** Other hosts, which also run the method but need not return. See {@link Host#getRole}. */
    Role[] roles() default {};

    /** The claims that must have a holder after the faults end. */
    Held[] held() default {};

    /** A group of hosts with its own settings. */
    @Target({})
    @Retention(RetentionPolicy.RUNTIME)
    @interface Role {
        /** The host name, such as {@code publisher}. Several hosts are numbered. */
        String name();

        /** The number of hosts. */
        int hosts() default 1;

        /** Additional keys for the role's {@code [[program]]} table, such as {@code expect}. */
        String program() default "";
    }

    /** A claim's deadline. */
    @Target({})
    @Retention(RetentionPolicy.RUNTIME)
    @interface Held {
        /** The claim's name. */
        String what();

        /** The time after the faults end within which a host must hold it, such as {@code 30s}. */
        String within();
    }
}
