// Two threads that wait for a minute in functions with recognizable names.
#include <pthread.h>
#include <unistd.h>

__attribute__((noinline)) void *worker_sleeps(void *unused) {
    return (void *)(long)sleep(60);
}

__attribute__((noinline)) int wait_for_worker(pthread_t worker) {
    void *seconds_left;
    return pthread_join(worker, &seconds_left) || seconds_left;
}

int main(void) {
    pthread_t worker;
    pthread_create(&worker, 0, worker_sleeps, 0);
    return wait_for_worker(worker) ? 3 : 0;
}
