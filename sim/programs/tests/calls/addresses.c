// Prints addresses from each source of dynamic memory. They must not depend on ASLR.
#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/shm.h>
#include <unistd.h>

static void *in_thread(void *unused) {
    printf("%p %p\n", (void *)&unused, malloc(1));
    return NULL;
}

int main(void) {
    char *large = malloc(1 << 20);
    printf("%p %p\n", malloc(1), (void *)large);
    large[0] = 7;
    large = realloc(large, 8 << 20);
    assert(large[0] == 7);
    pthread_t thread;
    pthread_create(&thread, NULL, in_thread, NULL);
    pthread_join(thread, NULL);
    printf("%p %p\n", (void *)large, shmat(shmget(IPC_PRIVATE, 4096, 0600), NULL, 0));

    // Pages that leave the heap come back empty.
    volatile char *end = sbrk(8192);
    end[8191] = 1;
    assert(sbrk(-8192) == end + 8192 && sbrk(8192) == end && end[8191] == 0);
}
