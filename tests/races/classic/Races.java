import java.io.File;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/** The six races of races.c. */
public class Races {
    static final String[] NAMES = {"check-then-act", "lost-update", "atomic-get-set", "torn-pair",
        "system-call-inside", "lock-order"};
    static final int CHECK_THEN_ACT = 0, LOST_UPDATE = 1, ATOMIC_GET_SET = 2, TORN_PAIR = 3,
        SYSTEM_CALL_INSIDE = 4, LOCK_ORDER = 5;
    static final Object a = new Object(), b = new Object();
    static final AtomicInteger counter = new AtomicInteger();
    static volatile int owners, count, left, right;
    static volatile boolean found;

    static void racyRequest(int race, boolean second) {
        switch (race) {
            case CHECK_THEN_ACT, SYSTEM_CALL_INSIDE -> {
                synchronized (a) { if (owners != 0) return; }
                if (race == SYSTEM_CALL_INSIDE) new File("/").exists();
                synchronized (a) { if (++owners > 1) found = true; }
                if (race == SYSTEM_CALL_INSIDE) new File("/").exists();
                synchronized (a) { owners--; }
            }
            case LOST_UPDATE -> count++;
            case ATOMIC_GET_SET -> counter.set(counter.get() + 1);
            case TORN_PAIR -> {
                if (second) synchronized (a) { if (left != right) found = true; return; }
                synchronized (a) { left++; }
                Thread.onSpinWait();
                synchronized (a) { right++; }
            }
            default -> {
                synchronized (second ? b : a) { synchronized (second ? a : b) { left++; } }
            }
        }
    }

    static void correctedRequest(int race, boolean second) {
        switch (race) {
            case CHECK_THEN_ACT, SYSTEM_CALL_INSIDE -> {
                synchronized (a) {
                    if (owners != 0) return;
                    if (++owners > 1) found = true;
                }
                if (race == SYSTEM_CALL_INSIDE) new File("/").exists();
                synchronized (a) { owners--; }
            }
            case LOST_UPDATE -> { synchronized (a) { count++; } }
            case ATOMIC_GET_SET -> counter.incrementAndGet();
            case TORN_PAIR -> {
                if (second) synchronized (a) { if (left != right) found = true; return; }
                synchronized (a) { left++; right++; }
            }
            default -> { synchronized (a) { synchronized (b) { left++; } } }
        }
    }

    static void work(boolean corrected, int race, boolean second) {
        for (int batch = 0; batch < 200; batch++) {
            for (int i = 0; i < (race == SYSTEM_CALL_INSIDE ? 1 : 500); i++) {
                if (corrected) correctedRequest(race, second);
                else racyRequest(race, second);
            }
            LockSupport.parkNanos(100_000);
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        boolean corrected = arguments.length > 0 && arguments[0].equals("corrected");
        System.out.println("cpus " + Runtime.getRuntime().availableProcessors());
        for (int number = 0; number < NAMES.length; number++) {
            int race = number;
            found = false;
            Thread[] threads = new Thread[2];
            for (int t = 0; t < 2; t++) {
                boolean second = t == 1;
                threads[t] = new Thread(() -> work(corrected, race, second));
                threads[t].setDaemon(true);
                threads[t].start();
            }
            // Threads that can deadlock count as deadlocked after 3 seconds each.
            for (Thread thread : threads) thread.join(race == LOCK_ORDER && !corrected ? 3000 : 0);
            if (found || threads[0].isAlive() || race == LOST_UPDATE && count != 200_000
                    || race == ATOMIC_GET_SET && counter.get() != 200_000) {
                System.out.println("FOUND " + NAMES[race]);
            }
        }
    }
}
