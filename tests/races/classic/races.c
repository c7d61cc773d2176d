// Six classic races. For each race, two threads handle 200 batches of 500 requests.
// Prints `FOUND <name>` for each race that occurs. With the argument `corrected`, runs properly
// synchronized versions, which never print it.
#define _GNU_SOURCE
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LOCKED(code) do { pthread_mutex_lock(&a); code; pthread_mutex_unlock(&a); } while (0)

enum { CHECK_THEN_ACT, LOST_UPDATE, ATOMIC_GET_SET, TORN_PAIR, SYSTEM_CALL_INSIDE, LOCK_ORDER };
static const char *names[] = {"check-then-act", "lost-update",        "atomic-get-set",
                              "torn-pair",      "system-call-inside", "lock-order"};
static pthread_mutex_t a = PTHREAD_MUTEX_INITIALIZER, b = PTHREAD_MUTEX_INITIALIZER;
static volatile int race, owners, count, left, right, found;
static atomic_int counter, finished;
static int corrected;

static void racy_request(int second) {
    int is_free;
    switch (race) {
    case CHECK_THEN_ACT:
    case SYSTEM_CALL_INSIDE:
        LOCKED(is_free = owners == 0);
        if (race == SYSTEM_CALL_INSIDE) getppid();
        if (!is_free) break;
        LOCKED(found |= ++owners > 1);
        if (race == SYSTEM_CALL_INSIDE) getppid();
        LOCKED(owners--);
        break;
    case LOST_UPDATE:
        count++;
        break;
    case ATOMIC_GET_SET:
        atomic_store(&counter, atomic_load(&counter) + 1);
        break;
    case TORN_PAIR:
        if (second) {
            LOCKED(found |= left != right);
        } else {
            LOCKED(left++);
            LOCKED(right++);
        }
        break;
    case LOCK_ORDER:
        pthread_mutex_lock(second ? &b : &a);
        pthread_mutex_lock(second ? &a : &b);
        pthread_mutex_unlock(&a);
        pthread_mutex_unlock(&b);
    }
}

static void corrected_request(int second) {
    int is_free;
    switch (race) {
    case CHECK_THEN_ACT:
    case SYSTEM_CALL_INSIDE:
        LOCKED(is_free = owners == 0; if (is_free) found |= ++owners > 1);
        if (race == SYSTEM_CALL_INSIDE) getppid();
        if (is_free) LOCKED(owners--);
        break;
    case LOST_UPDATE:
        LOCKED(count++);
        break;
    case ATOMIC_GET_SET:
        atomic_fetch_add(&counter, 1);
        break;
    case TORN_PAIR:
        if (second) LOCKED(found |= left != right);
        else LOCKED(left++; right++);
        break;
    case LOCK_ORDER:
        LOCKED(pthread_mutex_lock(&b); pthread_mutex_unlock(&b));
    }
}

static void *work(void *second) {
    for (int batch = 0; batch < 200; batch++) {
        for (int i = 0; i < (race == SYSTEM_CALL_INSIDE ? 1 : 500); i++) {
            if (corrected) corrected_request(second != NULL);
            else racy_request(second != NULL);
        }
        usleep(100);
    }
    finished++;
    return NULL;
}

int main(int argc, char **argv) {
    corrected = argc > 1 && strcmp(argv[1], "corrected") == 0;
    printf("cpus %ld\n", sysconf(_SC_NPROCESSORS_ONLN));
    for (race = CHECK_THEN_ACT; race <= LOCK_ORDER; race++) {
        pthread_t thread;
        found = finished = 0;
        for (long i = 0; i < 2; i++) pthread_create(&thread, NULL, work, (void *)i);
        // Threads that can deadlock count as deadlocked after 3 seconds.
        int can_deadlock = race == LOCK_ORDER && !corrected;
        for (int i = 0; finished < 2 && (!can_deadlock || i < 300); i++) usleep(10000);
        if (found || finished < 2 || (race == LOST_UPDATE && count != 200000) ||
            (race == ATOMIC_GET_SET && counter != 200000))
            printf("FOUND %s\n", names[race]);
    }
}
