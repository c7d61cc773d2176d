// Throttlers watch a shared rate limit, adjust it periodically, and report their usage from a
// second thread. The bugs have different symptoms.
//
// Bug A: reload_limit marks the limit as current even if the read fails. A failed read sets no
// watch, so the throttler keeps an old limit.
//
// Bug B: report_usage still holds the usage mutex when it calls count_failure, which locks it too.
// After a failed write, the reporter thread deadlocks with itself.
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <time.h>

#include "../../recovery/common.h"

enum { TIMEOUT_MS = 6000, ADJUST_ROUNDS = 5, REPORT_S = 4 };

static const char *bugs;
static zhandle_t *handle;
// Only the main thread replaces the handle, so it can use the handle without this lock.
static pthread_rwlock_t handle_lock = PTHREAD_RWLOCK_INITIALIZER;
static atomic_bool is_limit_stale = true;

static struct {
    pthread_mutex_t lock;
    unsigned admitted, failed_reports;
} usage = {.lock = PTHREAD_MUTEX_INITIALIZER};

__attribute__((format(printf, 2, 3))) static void note(const char *level, const char *format, ...) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    flockfile(stdout);
    printf("[%lld.%06ld] <%s> ", (long long)now.tv_sec, now.tv_nsec / 1000, level);
    va_list arguments;
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
    funlockfile(stdout);
}

static void on_event(zhandle_t *source, int type, int state, const char *path, void *context) {
    (void)source, (void)path, (void)context;
    if (type == ZOO_SESSION_EVENT) {
        note("NOTICE", "session state is %d", state);
    } else {
        is_limit_stale = true;
    }
}

static void replace_session(void) {
    pthread_rwlock_wrlock(&handle_lock);
    if (handle) zookeeper_close(handle);
    while (!(handle = zookeeper_init(servers, on_event, TIMEOUT_MS, NULL, NULL, 0))) {
        sleep(RETRY_DELAY_S);
    }
    pthread_rwlock_unlock(&handle_lock);
    is_limit_stale = true;
}

static int store(const char *path, const char *data) {
    pthread_rwlock_rdlock(&handle_lock);
    int result = put(handle, path, data, &ZOO_OPEN_ACL_UNSAFE);
    pthread_rwlock_unlock(&handle_lock);
    return result;
}

static void reload_limit(void) {
    char limit[32] = "";
    int size = sizeof limit - 1;
    is_limit_stale = false;
    int result = zoo_get(handle, "/rate-limit", 1, limit, &size, NULL);
    if (result == ZOK) {
        note("INFO", "rate limit is %s per second", limit);
        return;
    }
    note("WARN", "get /rate-limit: %s", zerror(result));
    if (!strchr(bugs, 'A')) is_limit_stale = true;
}

static void adjust_limit(void) {
    char limit[32];
    snprintf(limit, sizeof limit, "%u", 1000 + arc4random_uniform(9000));
    int result = store("/rate-limit", limit);
    note(result == ZOK ? "INFO" : "WARN", "adjustment %08x to %s: %s", arc4random(), limit,
         zerror(result));
}

static void count_failure(int result) {
    pthread_mutex_lock(&usage.lock);
    note("WARN", "usage report failed: %s (%u so far)", zerror(result), ++usage.failed_reports);
    pthread_mutex_unlock(&usage.lock);
}

static void report_usage(void) {
    char path[TEXT_SIZE], admitted[32];
    snprintf(path, sizeof path, "/usage-%s", name);
    pthread_mutex_lock(&usage.lock);
    usage.admitted += arc4random_uniform(4000);
    snprintf(admitted, sizeof admitted, "%u", usage.admitted);
    int result = store(path, admitted);
    if (result == ZOK) {
        usage.admitted = 0;
        note("INFO", "reported %s requests, busiest key ak_%08x", admitted, arc4random());
    }
    if (result == ZOK || !strchr(bugs, 'B')) pthread_mutex_unlock(&usage.lock);
    if (result != ZOK) count_failure(result);
}

static void *run_reporter(void *unused) {
    for (;; sleep(REPORT_S)) report_usage();
    return unused;
}

int main(int argc, char **argv) {
    initialize(argc, argv);
    bugs = getenv("BUGS") ? getenv("BUGS") : "";
    zoo_set_debug_level(ZOO_LOG_LEVEL_INFO);
    replace_session();
    pthread_t reporter;
    if (pthread_create(&reporter, NULL, run_reporter, NULL)) return EXIT_FAILURE;
    for (unsigned round = 0;; round++, sleep(1)) {
        if (is_unrecoverable(handle)) replace_session();
        if (round % ADJUST_ROUNDS == 0) adjust_limit();
        if (is_limit_stale) reload_limit();
    }
}
