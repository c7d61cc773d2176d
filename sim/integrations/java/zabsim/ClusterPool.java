package zabsim;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;

/** The ensembles of one JUnit run. Each is leased to one test or test class at a time. */
final class ClusterPool {
    private static final Namespace NAMESPACE = Namespace.create(ClusterPool.class);

    /** A value that JUnit closes with its context. JUnit 5.13 changed the interface for that. */
    @SuppressWarnings("deprecation") // JUnit before 5.13 closes only a CloseableResource.
    private record Scoped<T>(T value, Runnable cleanup)
            implements Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            cleanup.run();
        }
    }

    /** An ensemble, with one permit for the leaseholder and one for the running test. */
    private record Member(ZabsimCluster cluster, Semaphore lease, Semaphore test) {}

    private final List<Member> members = new ArrayList<>();

    /** Returns the ensemble of this context or an enclosing one, and leases one if none has any. */
    static ZabsimCluster lease(ExtensionContext context) {
        return member(context).cluster();
    }

    /** Like {@link #lease}, but also waits until no other test of the class uses the ensemble. */
    static ZabsimCluster leaseForTest(ExtensionContext context) {
        Member member = member(context);
        member.test().acquireUninterruptibly();
        context.getStore(NAMESPACE).put("test", new Scoped<>(member, member.test()::release));
        return member.cluster();
    }

    @SuppressWarnings("deprecation") // JUnit 5 lacks the replacement for getOrComputeIfAbsent.
    private static Member member(ExtensionContext context) {
        Store root = context.getRoot().getStore(NAMESPACE);
        Scoped<?> pool = (Scoped<?>) root.getOrComputeIfAbsent("pool", key -> {
            ClusterPool created = new ClusterPool();
            return new Scoped<>(created, created::close);
        });
        Store store = context.getStore(NAMESPACE);
        Scoped<?> lease = (Scoped<?>) store.getOrComputeIfAbsent("lease", key -> {
            Member member = ((ClusterPool) pool.value()).acquire();
            return new Scoped<>(member, member.lease()::release);
        });
        return (Member) lease.value();
    }

    private synchronized Member acquire() {
        for (Member member : members) {
            if (member.lease().tryAcquire()) {
                return member;
            }
        }
        try {
            members.add(new Member(new ZabsimCluster(), new Semaphore(0), new Semaphore(1)));
        } catch (IOException error) {
            throw new IllegalStateException(error.getMessage(), error);
        }
        return members.get(members.size() - 1);
    }

    /** Closes every ensemble, and throws the first failure with the others suppressed. */
    private synchronized void close() {
        Throwable first = null;
        for (Member member : members) {
            try {
                member.cluster().close();
            } catch (IOException | ZabsimCluster.Violation error) {
                if (first == null) {
                    first = error;
                } else {
                    first.addSuppressed(error);
                }
            }
        }
        if (first instanceof ZabsimCluster.Violation violation) {
            throw violation;
        } else if (first != null) {
            throw new IllegalStateException(first.getMessage(), first);
        }
    }
}
