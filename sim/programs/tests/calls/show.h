// Helpers for programs that print the results of system calls. The output must be the same in every
// native run.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#ifndef __GLIBC__
// musl lacks these functions.
#define close_range(first, last, flags) syscall(436, first, last, flags)
#define NAMED(error) case error: return #error;
static const char *strerrorname_np(int error) {
    switch (error) {
        NAMED(E2BIG) NAMED(EACCES) NAMED(EADDRINUSE) NAMED(EAFNOSUPPORT) NAMED(EAGAIN) NAMED(EBADF)
        NAMED(ECHILD) NAMED(ECONNREFUSED) NAMED(ECONNRESET) NAMED(EDESTADDRREQ) NAMED(EEXIST)
        NAMED(EFAULT) NAMED(EFBIG) NAMED(EINPROGRESS) NAMED(EINTR) NAMED(EINVAL) NAMED(EISCONN)
        NAMED(EMFILE) NAMED(ENOENT) NAMED(ENOMSG) NAMED(ENOTCONN) NAMED(ENOTSOCK) NAMED(ENXIO)
        NAMED(EOWNERDEAD) NAMED(EPERM) NAMED(EPIPE) NAMED(ESPIPE) NAMED(ESRCH) NAMED(ETIMEDOUT)
    }
    return strerror(error);
}
#endif

// Prints a call with its result or error.
#define SHOW(call) do { errno = 0; long r_ = (long)(call); \
    if (r_ < 0) printf("%s = %s\n", #call, strerrorname_np(errno)); else printf("%s = %ld\n", #call, r_); } while (0)

// Use line buffering natively too, as the shim does.
__attribute__((constructor)) static void lines(void) { setvbuf(stdout, NULL, _IOLBF, 0); }

static inline long ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static inline void nap(long milliseconds) {
    struct timespec t = {milliseconds / 1000, milliseconds % 1000 * 1000000};
    while (nanosleep(&t, &t) < 0 && errno == EINTR) {}
}

// Prints the current poll events of a descriptor.
static inline void ready(const char *what, int fd) {
    struct pollfd p = {fd, POLLIN | POLLOUT | POLLRDHUP | POLLPRI, 0};
    int n = poll(&p, 1, 0);
    printf("%s: %d%s%s%s%s%s%s\n", what, n, p.revents & POLLIN ? " in" : "", p.revents & POLLOUT ? " out" : "",
           p.revents & POLLRDHUP ? " rdhup" : "", p.revents & POLLHUP ? " hup" : "", p.revents & POLLERR ? " err" : "",
           p.revents & POLLNVAL ? " nval" : "");
}
