// Two threads share a spin lock, and make a call while they hold it.
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

static atomic_flag held = ATOMIC_FLAG_INIT;
static pthread_barrier_t both;

static void *work(void *nothing) {
    pthread_barrier_wait(&both);
    while (atomic_flag_test_and_set(&held)) {}
    for (int call = 0; call < 10; call++) getppid();
    atomic_flag_clear(&held);
    return nothing;
}

int main(void) {
    pthread_t other;
    pthread_barrier_init(&both, NULL, 2);
    pthread_create(&other, NULL, work, NULL);
    work(NULL);
    return pthread_join(other, NULL);
}
