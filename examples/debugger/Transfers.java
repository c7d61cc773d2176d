/** Two threads transfer money in opposite directions, and lock the accounts in opposite order. */
class Transfers {
    static class Account {
        final String name;
        int balance = 100;

        Account(String name) {
            this.name = name;
        }
    }

    static void transfer(Account from, Account to, int amount) {
        synchronized (from) {
            pause(100); // Stands for a write to an audit log.
            synchronized (to) {
                from.balance -= amount;
                to.balance += amount;
            }
        }
    }

    static void repeat(Account from, Account to, int intervalMs) {
        for (int amount = 1; amount <= 5; amount++) {
            pause(intervalMs);
            transfer(from, to, amount);
        }
    }

    static void pause(int ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    public static void main(String[] arguments) {
        Account alice = new Account("alice");
        Account bob = new Account("bob");
        new Thread(() -> repeat(bob, alice, 1450), "refunds").start();
        repeat(alice, bob, 900);
    }
}
