package zabsim;

import java.time.Duration;

/** The simulated host on which a {@link ZabsimTest} method is running. */
public final class Host {
    static final String HOLDS = "zabsim: holds ";
    static final String RELEASES = "zabsim: releases ";
    /** The role of the hosts that {@link ZabsimTest#hosts} counts. */
    static final String MAIN_ROLE = "host";
    /** The system property that names any other role. */
    static final String ROLE_PROPERTY = "zabsim.role";

    /** A lock or role that this host holds until it calls {@link #close}. */
    public interface Claim extends AutoCloseable {
        @Override
        void close();
    }

    private final String connectString;
    private final int index;

    Host(String connectString, int index) {
        this.connectString = connectString;
        this.index = index;
    }

    /** Returns the ensemble's connection string. */
    public String getConnectString() {
        return connectString;
    }

    /** Returns the name of this host's {@link ZabsimTest.Role}, or "host" if it has none. */
    public String getRole() {
        return System.getProperty(ROLE_PROPERTY, MAIN_ROLE);
    }

    /** Returns this host's number within its role, starting at 1. */
    public int getIndex() {
        return index;
    }

    /** Starts a claim. The run fails if two hosts hold claims with the same name concurrently. */
    public Claim claim(String what) {
        return hold(what, "");
    }

    /**
     * Starts a claim with a grace period other than 200 ms. That is the time that the host may take
     * to notice a lost claim after a pause or a session expiry.
     */
    public Claim claim(String what, Duration grace) {
        if (grace.isNegative() || grace.compareTo(Duration.ofDays(1)) > 0) {
            throw new IllegalArgumentException("invalid grace " + grace + ": expected 0 to 1 day");
        }
        return hold(what, "[grace " + grace.toMillis() + "ms] ");
    }

    private static Claim hold(String what, String prefix) {
        if (!what.matches("[^\\p{Cntrl}]+")) {
            throw new IllegalArgumentException("a claim's name must be one non-empty line");
        }
        HostMain.report(prefix + HOLDS + what + " at " + new Throwable().getStackTrace()[2]);
        return () -> HostMain.report(RELEASES + what);
    }
}
