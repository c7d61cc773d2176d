import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;

/** The cases of tests/acceptance/programs/threads.rs. The argument selects one. */
public class Threads {
    static final Phaser BOTH = new Phaser(2);
    static final ReentrantLock LOCK = new ReentrantLock();
    static volatile boolean isDone;

    /** Shows no sign of concurrency. */
    static class Counter {
        int count;

        void add() {
            count++; // window
        }
    }

    /** Its initializer takes many seconds unless the JIT compiler runs. */
    static class Table {
        static final int[] VALUES = new int[1 << 23];

        static {
            for (int i = 0; i < VALUES.length; i++) VALUES[i] = i;
        }
    }

    static void concurrently(Runnable main, Runnable other) throws InterruptedException {
        Thread thread = new Thread(other, "other");
        thread.start();
        main.run();
        thread.join();
    }

    static boolean lostUpdate() throws InterruptedException {
        Counter counter = new Counter();
        Runnable add = () -> {
            BOTH.arriveAndAwaitAdvance();
            counter.add();
        };
        concurrently(add, add);
        return counter.count == 2;
    }

    static boolean deadlock() throws InterruptedException {
        concurrently(() -> {
            LOCK.lock();
            BOTH.arriveAndAwaitAdvance();
            synchronized ("monitor") {
                isDone = true;
            }
        }, () -> {
            synchronized ("monitor") {
                BOTH.arriveAndAwaitAdvance();
                LOCK.lock();
            }
        });
        return true;
    }

    /** Deadlocks while a third thread polls one of the locks. */
    static boolean bystander() throws InterruptedException {
        new Thread(() -> {
            try {
                Thread.sleep(100);
                while (true) LOCK.tryLock(700, java.util.concurrent.TimeUnit.MILLISECONDS);
            } catch (InterruptedException error) {
                throw new IllegalStateException(error);
            }
        }).start();
        return deadlock();
    }

    /** Ends a cycle after eight seconds, and fails later for another reason. */
    static boolean interrupt() throws InterruptedException {
        ReentrantLock[] locks = {new ReentrantLock(), new ReentrantLock()};
        List<Thread> threads = new ArrayList<>();
        for (int index : List.of(0, 1)) {
            threads.add(new Thread(() -> {
                locks[index].lock();
                BOTH.arriveAndAwaitAdvance();
                try {
                    locks[1 - index].lockInterruptibly();
                } catch (InterruptedException error) {
                    locks[index].unlock();
                }
            }));
        }
        threads.forEach(Thread::start);
        Thread.sleep(8_000);
        threads.get(0).interrupt();
        Thread.sleep(3_000);
        return false;
    }

    static boolean spin() throws InterruptedException {
        long[] spins = {0};
        concurrently(() -> {
            while (!isDone) spins[0]++;
        }, () -> {
            java.util.concurrent.locks.LockSupport.parkNanos(20_000_000);
            isDone = true;
        });
        return spins[0] > 0;
    }

    static boolean spinOnOtherClass() throws InterruptedException {
        long[] spins = {0};
        concurrently(() -> {
            while (!Flag.isUp) spins[0]++;
        }, () -> {
            java.util.concurrent.locks.LockSupport.parkNanos(20_000_000);
            Flag.isUp = true;
        });
        return spins[0] > 0;
    }

    static boolean hang() {
        for (long number = 0; ; ) number += 3; // endless
    }

    /** Has sites among everything whose offsets move: switches, handlers and unfinished objects. */
    static int branches(AtomicInteger input, List<String> log) {
        long wide = 0;
        switch (input.get()) {
            case 0, 1 -> wide += input.get();
            case 2 -> log.add(new String(isDone ? "done" : "x".repeat(input.get())));
            case 3 -> wide = input.incrementAndGet();
            default -> { }
        }
        switch (input.get() * 1000) {
            case 1000 -> wide += input.getAndAdd(100_000);
            case 4000 -> {
                try {
                    synchronized (log) {
                        wide += 1 / (input.get() - 4);
                    }
                } catch (ArithmeticException error) {
                    wide = error.getStackTrace()[0].getLineNumber();
                }
            }
            default -> wide--;
        }
        return (int) wide + log.size();
    }

    static boolean bytecode() {
        int line = new Throwable().getStackTrace()[0].getLineNumber() - 12;
        List<Integer> results = new ArrayList<>();
        for (int i = 0; i < 4; i++) results.add(branches(new AtomicInteger(i), new ArrayList<>()));
        return results.equals(List.of(-1, 2, 0, line));
    }

    public static void main(String[] arguments) throws InterruptedException {
        boolean hasPassed = switch (arguments[0]) {
            case "lost-update" -> lostUpdate();
            case "deadlock" -> deadlock();
            case "initialize" -> Table.VALUES[7] == 7;
            case "interrupt" -> interrupt();
            case "spin" -> spin();
            case "spin-on-other-class" -> spinOnOtherClass();
            case "bystander" -> bystander();
            case "bytecode" -> bytecode();
            default -> hang();
        };
        System.exit(hasPassed ? 0 : 1);
    }
}

class Flag {
    static volatile boolean isUp;
}
