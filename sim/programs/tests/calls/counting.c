// Runs a loop whose counter is only in memory, while another thread sleeps. In mode "compute", the
// loop ends by itself and the program fails if it took virtual time. In mode "wait", the loop ends
// when the other thread wakes.
#include <pthread.h>
#include <string.h>
#include <unistd.h>

static volatile int awake;
static unsigned counter;

static void *sleeps(void *nothing) {
    usleep(100);
    awake = 1;
    return nothing;
}

int main(int count, char **arguments) {
    pthread_t other;
    pthread_create(&other, NULL, sleeps, NULL);
    if (!strcmp(arguments[1], "compute")) {
        __asm__ volatile("1: addl $1, %0; cmpl $100000000, %0; jne 1b" : "+m"(counter) : : "cc");
        if (awake) return 1;
    } else {
        __asm__ volatile("1: addl $1, %0; cmpl $0, %1; je 1b" : "+m"(counter) : "m"(awake) : "cc");
    }
    return pthread_join(other, NULL);
}
