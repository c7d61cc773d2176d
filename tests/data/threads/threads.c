// The cases of tests/acceptance/programs/threads.rs. The argument selects one.
#define _GNU_SOURCE
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static pthread_mutex_t first = PTHREAD_MUTEX_INITIALIZER, second = PTHREAD_MUTEX_INITIALIZER;
static pthread_barrier_t both;

static void *count(void *shared) {
    int *counter = shared;
    pthread_barrier_wait(&both);
    pthread_mutex_lock(&first);
    int seen = *counter;
    pthread_mutex_unlock(&first);
    pthread_mutex_lock(&first); // window
    *counter = seen + 1;
    pthread_mutex_unlock(&first);
    return 0;
}

static void *deadlock(void *is_other) {
    pthread_mutex_lock(is_other ? &first : &second);
    pthread_barrier_wait(&both);
    pthread_mutex_lock(is_other ? &second : &first);
    return 0;
}

static void *spin(void *unused) {
    static atomic_int lock;
    static volatile long spins;
    pthread_barrier_wait(&both);
    while (atomic_exchange(&lock, 1)) spins++;
    atomic_store(&lock, 0); // release
    return unused;
}

// Sleeps twice for a second, and prints how many seconds that took.
static void *tick(void *is_other) {
    if (is_other) pthread_setname_np(pthread_self(), "a-rather-long-t");
    struct timespec start, end;
    clock_gettime(CLOCK_MONOTONIC, &start);
    sleep(1);
    sleep(1);
    clock_gettime(CLOCK_MONOTONIC, &end);
    printf("%s %.0f\n", is_other ? "other" : "main",
           end.tv_sec - start.tv_sec + (end.tv_nsec - start.tv_nsec) / 1e9);
    return 0;
}

int main(int length, char **words) {
    const char *name = words[length - 1];
    void *(*body)(void *) = count;
    if (!strcmp(name, "tick")) body = tick;
    if (!strcmp(name, "spin")) body = spin;
    if (!strcmp(name, "deadlock")) body = deadlock;
    int counter = 0;
    pthread_t other;
    pthread_barrier_init(&both, 0, 2);
    pthread_create(&other, 0, body, &counter);
    body(body == count ? &counter : 0);
    pthread_join(other, 0);
    return body == count && counter != 2;
}
