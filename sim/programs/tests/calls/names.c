// Thread names, which the C library sets through /proc for any thread but the caller.
#include "show.h"
#include <sys/prctl.h>

static sem_t named;
static char own[16];

static void *waits(void *unused)
{
    sem_wait(&named);
    prctl(PR_GET_NAME, own);
    return unused;
}

static void show_comm(const char *what, int fd)
{
    char name[32] = "";
    long length = pread(fd, name, sizeof name - 1, 0);
    printf("%s: %ld bytes, %.*s\n", what, length, (int)strcspn(name, "\n"), name);
}

int main(void)
{
    pthread_t thread;
    char name[16] = "";
    sem_init(&named, 0, 0);
    pthread_create(&thread, 0, waits, 0);
    SHOW(pthread_setname_np(thread, "worker"));
    SHOW(pthread_getname_np(thread, name, sizeof name));
    sem_post(&named);
    pthread_join(thread, 0);
    printf("other thread: %s, itself: %s\n", name, own);

    SHOW(access("/proc/self/comm", W_OK));
    int fd = open("/proc/self/comm", O_RDWR | O_CREAT | O_TRUNC, 0666);
    SHOW(write(fd, "a name of more than 15 bytes", 28));
    show_comm("long", fd);
    SHOW(write(fd, "echo\n", 5));
    show_comm("newline", fd);
    SHOW(write(fd, "ab\0cd", 5));
    int readable = open("/proc/thread-self/comm", O_RDONLY);
    show_comm("zero", readable);
    SHOW(write(readable, "x", 1));
    if (fork() == 0) {
        SHOW(write(fd, "parent", 6));
        return 0;
    }
    wait(0);
    prctl(PR_GET_NAME, name);
    printf("main thread: %s\n", name);
}
