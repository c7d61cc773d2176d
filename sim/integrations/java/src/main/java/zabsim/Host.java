package zabsim;

/** The simulated host on which a {@link ZabsimTest} method is running. */
public final class Host {
    static final String HOLDS = "zabsim: holds ";
    static final String RELEASES = "zabsim: releases ";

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

    /** Returns this host's number, starting at 1. */
    public int getIndex() {
        return index;
    }

    /** Starts a claim. The run fails if two hosts hold claims with the same name concurrently. */
    public Claim claim(String what) {
        if (!what.matches("[^\\p{Cntrl}]+")) {
            throw new IllegalArgumentException("a claim's name must be one non-empty line");
        }
        HostMain.report(HOLDS + what + " at " + new Throwable().getStackTrace()[1]);
        return () -> HostMain.report(RELEASES + what);
    }
}
