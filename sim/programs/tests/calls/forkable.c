// Holds every kind of state that `fork` shares or drops, sleeps, and then prints what it finds.
// A branch from any moment must print the same lines as a run without a checkpoint.
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fenv.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

static __thread long own;

static void nap(void) { usleep(100000); }

// The last thing that happens before the program sleeps is this thread's exit.
static void *worker(void *number) {
    own = (long)number;
    volatile double third = own / 3.0;
    for (int i = 0; i < own; i++) nap();
    printf("thread %ld: %d %.3f\n", own, gettid(), third);
    return 0;
}

static int is_locked(const char *path, int by_flock) {
    if (!fork()) {
        struct flock lock = {F_WRLCK, SEEK_SET, 4, 1};
        int fd = open(path, O_RDWR);
        _exit((by_flock ? flock(fd, LOCK_SH | LOCK_NB) : fcntl(fd, F_SETLK, &lock)) < 0);
    }
    int status;
    wait(&status);
    return WEXITSTATUS(status);
}

int main(void) {
    mkdir("directory", 0750), chdir("directory");
    int log = open("log", O_CREAT | O_RDWR, 0640), twin = dup(log);
    link("log", "hard"), symlink("log", "soft"), mkfifo("fifo", 0600);
    int fifo = open("fifo", O_RDWR), removed = open("removed", O_CREAT | O_RDWR, 0600);
    int unnamed = open(".", O_TMPFILE | O_RDWR, 0600), memory = memfd_create("memory", 0);
    unlink("removed"), ftruncate(memory, 4096);
    int mapped = open("mapped", O_CREAT | O_RDWR, 0600), flocked = open("flocked", O_CREAT, 0600);
    ftruncate(mapped, 4096), flock(flocked, LOCK_EX);
    fcntl(mapped, F_SETLK, &(struct flock){F_WRLCK, SEEK_SET, 3, 5});
    int segment = shmget(IPC_PRIVATE, 4096, 0600), watches = inotify_init1(IN_NONBLOCK);
    inotify_add_watch(watches, "log", IN_MODIFY);
    struct sockaddr_un address = {AF_UNIX, "socket"};
    int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    bind(listener, (void *)&address, sizeof address), listen(listener, 9);
    char *shared[] = {
        mmap(0, 4096, 3, MAP_SHARED | MAP_ANONYMOUS, -1, 0), mmap(0, 4096, 3, MAP_SHARED, mapped, 0),
        mmap(0, 4096, 3, MAP_SHARED, memory, 0), shmat(segment, 0, 0),
    };
    int viewed = open("viewed", O_CREAT | O_RDWR, 0600), held = open("held", O_CREAT | O_RDWR, 0600);
    static char zeros[3 * 4096];
    write(viewed, zeros, sizeof zeros), setxattr("viewed", "user.name", "value", 5, 0);
    char *view = mmap(0, 4096, PROT_READ, MAP_PRIVATE, viewed, 0);
    flock(held, LOCK_EX), mmap(0, 4096, PROT_READ, MAP_SHARED, held, 0);
    char *secret = mmap(0, 8192, 3, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    madvise(secret, 4096, MADV_WIPEONFORK), madvise(secret + 4096, 4096, MADV_DONTFORK);
    secret[0] = secret[4096] = 7;

    int child = fork();
    for (int i = 0; !child; i++) {
        if (i == 5) _exit(3);
        for (int k = 0; k < 4; k++) shared[k][0]++;
        write(log, "c", 1), write(removed, "r", 1), write(unnamed, "u", 1), write(fifo, "f", 1);
        fsync(log), nap();
    }
    pthread_t threads[3];
    for (long i = 0; i < 3; i++) pthread_create(&threads[i], 0, worker, (void *)(2 * i + 2));
    for (int i = 0; i < 4; i++) usleep(210000), write(twin, "p", 1);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], 0);
    int status;
    waitpid(child, &status, 0);

    char text[64] = {0}, byte = 0, path[32];
    printf("child %d, offset %ld, ", WEXITSTATUS(status), lseek(log, 0, SEEK_CUR));
    read(open("hard", O_RDONLY), text, sizeof text), printf("log %s\n", text);
    pread(memory, &byte, 1, 0);
    printf("shared %d %d %d %d %d %d\n", *shared[0], *shared[1], *shared[2], *shared[3], byte,
           *(char *)shmat(segment, 0, 0));
    close(held);
    printf("locked %d %d %d\n", is_locked("mapped", 0), is_locked("flocked", 1), is_locked("held", 1));
    printf("hole %ld, attribute %ld, ", lseek(viewed, 0, SEEK_HOLE), getxattr("viewed", "user.name", 0, 0));
    pwrite(viewed, "new", 3, 0), printf("view %s\n", view);
    printf("removed %ld, fifo %ld, watched %d\n", lseek(removed, 0, SEEK_END),
           read(open("fifo", O_RDONLY), text, sizeof text), read(watches, text, sizeof text) > 0);
    sprintf(path, "/proc/self/fd/%d", unnamed);
    printf("linked %d, connected %d\n", linkat(AT_FDCWD, path, AT_FDCWD, "named", AT_SYMLINK_FOLLOW),
           connect(socket(AF_UNIX, SOCK_STREAM, 0), (void *)&address, sizeof address));
    struct dirent **entries;
    for (int i = 2, count = scandir(".", &entries, 0, alphasort); i < count; i++) {
        struct stat file;
        lstat(entries[i]->d_name, &file);
        printf("%s %o %ld %ld %lx %lx %ld\n", entries[i]->d_name, file.st_mode, file.st_nlink,
               file.st_size, file.st_ino, entries[i]->d_ino, file.st_mtim.tv_nsec);
    }
    if (!fork()) return printf("wiped %d\n", !secret[0]), 0;
    wait(0), getrandom(&status, sizeof status, 0);
    printf("secret %d %d\nrandom %x\n", secret[0], secret[4096], status);
}
