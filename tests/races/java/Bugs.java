import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Twenty small races. Each nested class with a main method executes its scenario once, and fails
 * with an exception or a deadlock. For example: {@code java 'Bugs$LostUpdate'}.
 *
 * <p>"Preemptions" is the minimum number of switches away from a thread that could have continued.
 * When a thread blocks or exits, any other thread may run next without a preemption. The script
 * fray_comparison.py reads that number from the line before each class.
 */
public class Bugs {
    interface Task {
        void run() throws InterruptedException;
    }

    /** Starts a thread for each task. The returned task joins them and throws if one failed. */
    static Task start(Task... tasks) {
        Thread[] threads = new Thread[tasks.length];
        Throwable[] errors = new Throwable[tasks.length];
        for (int i = 0; i < tasks.length; i++) {
            int index = i;
            threads[i] = new Thread(() -> {
                try {
                    tasks[index].run();
                } catch (InterruptedException | RuntimeException error) {
                    errors[index] = error;
                }
            });
            threads[i].start();
        }
        return () -> {
            for (Thread thread : threads) thread.join();
            for (Throwable error : errors) {
                if (error != null) throw new IllegalStateException(error);
            }
        };
    }

    static void concurrently(Task... tasks) throws InterruptedException {
        start(tasks).run();
    }

    static void check(boolean condition, String violation) {
        if (!condition) throw new IllegalStateException(violation);
    }

    /** A consumer takes the item for which another consumer was woken. Preemptions: 0. */
    public static class IfInsteadOfWhile {
        final Queue<String> items = new ArrayDeque<>();

        synchronized void put() {
            items.add("item");
            notify();
        }

        synchronized void take() throws InterruptedException {
            if (items.isEmpty()) wait();
            items.remove();
        }

        public static void main(String[] arguments) throws InterruptedException {
            var queue = new IfInsteadOfWhile();
            concurrently(queue::put, queue::take, queue::put, queue::take);
        }
    }

    /** Two threads share a class that has no synchronization. Preemptions: 1. */
    public static class LostUpdate {
        int hits;

        void record() { hits++; }

        public static void main(String[] arguments) throws InterruptedException {
            var statistics = new LostUpdate();
            concurrently(statistics::record, statistics::record);
            check(statistics.hits == 2, "a hit was lost");
        }
    }

    /** The check and the withdrawal are separate synchronized calls. Preemptions: 1. */
    public static class Overdraft {
        int balance = 100;

        synchronized boolean covers(int amount) { return balance >= amount; }

        synchronized void withdraw(int amount) { balance -= amount; }

        public static void main(String[] arguments) throws InterruptedException {
            var account = new Overdraft();
            Task pay = () -> {
                if (account.covers(70)) account.withdraw(70);
            };
            concurrently(pay, pay);
            check(account.covers(0), "the balance is negative");
        }
    }

    /** A worker starts before the field that it reads is assigned. Preemptions: 1. */
    public static class StartBeforeInit {
        volatile String address;

        public static void main(String[] arguments) throws InterruptedException {
            var client = new StartBeforeInit();
            Task join = start(() -> check(client.address != null, "the worker has no address"));
            client.address = "s1";
            join.run();
        }
    }

    /** The waiter tests its condition outside the monitor, and waits forever. Preemptions: 1. */
    public static class LostWakeup {
        volatile boolean isDone;

        void await() throws InterruptedException {
            while (!isDone) {
                synchronized (this) { wait(); }
            }
        }

        synchronized void finish() {
            isDone = true;
            notifyAll();
        }

        public static void main(String[] arguments) throws InterruptedException {
            var job = new LostWakeup();
            concurrently(job::await, job::finish);
        }
    }

    /** Opposite transfers enter two monitors in opposite orders, and deadlock. Preemptions: 1. */
    public static class MonitorOrder {
        int balance;

        synchronized void deposit() { balance++; }

        synchronized void transferTo(MonitorOrder other) {
            balance--;
            other.deposit();
        }

        public static void main(String[] arguments) throws InterruptedException {
            MonitorOrder first = new MonitorOrder(), second = new MonitorOrder();
            concurrently(() -> first.transferTo(second), () -> second.transferTo(first));
        }
    }

    /** Three threads each take two neighbors in a ring of locks, and deadlock. Preemptions: 1. */
    public static class LockRing {
        static Task lockBoth(Lock first, Lock second) {
            return () -> {
                first.lock();
                second.lock();
                second.unlock();
                first.unlock();
            };
        }

        public static void main(String[] arguments) throws InterruptedException {
            Lock a = new ReentrantLock(), b = new ReentrantLock(), c = new ReentrantLock();
            concurrently(lockBoth(a, b), lockBoth(b, c), lockBoth(c, a));
        }
    }

    /** Double-checked locking publishes an object before it fills it. Preemptions: 1. */
    public static class DoubleChecked {
        volatile Map<String, Integer> settings;

        Map<String, Integer> settings() {
            if (settings == null) {
                synchronized (this) {
                    if (settings == null) {
                        settings = new ConcurrentHashMap<>();
                        settings.put("port", 2181);
                    }
                }
            }
            return settings;
        }

        public static void main(String[] arguments) throws InterruptedException {
            var lazy = new DoubleChecked();
            Task read = () -> check(lazy.settings().containsKey("port"), "the port is missing");
            concurrently(read, read);
        }
    }

    /** Two threads add to an ArrayList, so the window is inside the JDK. Preemptions: 1. */
    public static class SharedArrayList {
        public static void main(String[] arguments) throws InterruptedException {
            List<String> results = new ArrayList<>();
            concurrently(() -> results.add("first"), () -> results.add("second"));
            check(results.containsAll(List.of("first", "second")), "a result was lost");
        }
    }

    /** Two threads both find a key absent, and one replaces the other's value. Preemptions: 1. */
    public static class MapCheckThenAct {
        public static void main(String[] arguments) throws InterruptedException {
            Map<String, AtomicInteger> visits = new ConcurrentHashMap<>();
            Task visit = () -> {
                if (!visits.containsKey("/")) visits.put("/", new AtomicInteger());
                visits.get("/").incrementAndGet();
            };
            concurrently(visit, visit);
            check(visits.get("/").get() == 2, "a visit was lost");
        }
    }

    /** A synchronized list grows while a thread iterates without its lock. Preemptions: 1. */
    public static class IteratorInvalidation {
        public static void main(String[] arguments) throws InterruptedException {
            Runnable listener = new AtomicInteger()::incrementAndGet;
            List<Runnable> listeners = Collections.synchronizedList(new ArrayList<>());
            listeners.add(listener);
            Task publish = () -> {
                for (Runnable each : listeners) each.run();
            };
            concurrently(publish, () -> listeners.add(listener));
        }
    }

    /** An executor shuts down between the check and the submission. Preemptions: 1. */
    public static class ExecutorShutdown {
        public static void main(String[] arguments) throws InterruptedException {
            ExecutorService executor = Executors.newFixedThreadPool(1);
            Task submit = () -> {
                if (!executor.isShutdown()) executor.execute(() -> { });
            };
            concurrently(submit, executor::shutdown);
        }
    }

    /** A reader sees the first stage of an update without the second. Preemptions: 1. */
    public static class TwoStage {
        final Object indexLock = new Object(), storeLock = new Object();
        boolean isIndexed, isStored;

        void insert() {
            synchronized (indexLock) { isIndexed = true; }
            synchronized (storeLock) { isStored = true; }
        }

        void lookUp() {
            synchronized (indexLock) { if (!isIndexed) return; }
            synchronized (storeLock) { check(isStored, "an indexed row is not stored"); }
        }

        public static void main(String[] arguments) throws InterruptedException {
            var table = new TwoStage();
            concurrently(table::insert, table::lookUp);
        }
    }

    /** A field is briefly null between another thread's check and use. Preemptions: 2. */
    public static class TransientNull {
        volatile StringBuffer log = new StringBuffer();

        void write() {
            if (log != null) log.append("line");
        }

        void rotate() {
            StringBuffer old = log;
            log = null;
            old.setLength(0);
            log = new StringBuffer();
        }

        public static void main(String[] arguments) throws InterruptedException {
            var logger = new TransientNull();
            concurrently(logger::write, logger::rotate);
        }
    }

    /** A lock-free pool reuses a node, so a stale compare-and-set succeeds. Preemptions: 2. */
    public static class Aba {
        static class Node {
            volatile Node next;
        }

        final AtomicReference<Node> top = new AtomicReference<>();

        Node borrow() {
            Node node;
            do node = top.get(); while (!top.compareAndSet(node, node.next));
            return node;
        }

        void release(Node node) {
            Node next;
            do node.next = next = top.get(); while (!top.compareAndSet(next, node));
        }

        public static void main(String[] arguments) throws InterruptedException {
            var pool = new Aba();
            for (int i = 0; i < 3; i++) pool.release(new Node());
            concurrently(() -> pool.release(pool.borrow()), () -> {
                Node first = pool.borrow(), second = pool.borrow();
                pool.release(first);
                pool.release(second);
            });
            for (int i = 0; i < 3; i++) pool.borrow();
            check(pool.top.get() == null, "the pool has a cycle");
        }
    }

    /** A flag is tested and set in two steps, so two threads are inside. Preemptions: 2. */
    public static class TestThenSet {
        public static void main(String[] arguments) throws InterruptedException {
            AtomicBoolean isBusy = new AtomicBoolean();
            AtomicInteger inside = new AtomicInteger();
            Task compact = () -> {
                if (isBusy.get()) return;
                isBusy.set(true);
                check(inside.incrementAndGet() == 1, "two compactions overlap");
                inside.decrementAndGet();
                isBusy.set(false);
            };
            concurrently(compact, compact);
        }
    }

    /** After a failed tryLock, each thread leaves the merge to the other. Preemptions: 2. */
    public static class BothBackOff {
        volatile boolean isMerged;

        void merge(Lock own, Lock other) {
            own.lock();
            if (other.tryLock()) {
                isMerged = true;
                other.unlock();
            }
            own.unlock();
        }

        public static void main(String[] arguments) throws InterruptedException {
            var shards = new BothBackOff();
            Lock a = new ReentrantLock(), b = new ReentrantLock();
            concurrently(() -> shards.merge(a, b), () -> shards.merge(b, a));
            check(shards.isMerged, "neither thread merged");
        }
    }

    /** Two reads straddle a change that is then rolled back. Preemptions: 2. */
    public static class TornRange {
        int low = 0, high = 10;

        synchronized int low() { return low; }

        synchronized int high() { return high; }

        synchronized void shift(int distance) {
            low += distance;
            high += distance;
        }

        public static void main(String[] arguments) throws InterruptedException {
            var range = new TornRange();
            concurrently(() -> check(range.high() - range.low() == 10, "the width changed"), () -> {
                range.shift(5);
                range.shift(-5);
            });
        }
    }

    /** A limit of two is checked before the increment, so three are admitted. Preemptions: 3. */
    public static class AdmissionLimit {
        public static void main(String[] arguments) throws InterruptedException {
            AtomicInteger active = new AtomicInteger();
            Task request = () -> {
                if (active.get() >= 2) return;
                check(active.incrementAndGet() <= 2, "three requests are active");
                active.decrementAndGet();
            };
            concurrently(request, request, request);
        }
    }

    /** An optimistic read validates with a flag instead of a version. Preemptions: 3. */
    public static class OptimisticRead {
        final AtomicInteger total = new AtomicInteger(100);
        volatile boolean isMoving;

        void move() {
            isMoving = true;
            total.addAndGet(-30);
            total.addAndGet(30);
            isMoving = false;
        }

        void audit() {
            if (isMoving) return;
            int seen = total.get();
            if (!isMoving) check(seen == 100, "the audit saw half of a move");
        }

        public static void main(String[] arguments) throws InterruptedException {
            var ledger = new OptimisticRead();
            concurrently(ledger::audit, ledger::move);
        }
    }
}
