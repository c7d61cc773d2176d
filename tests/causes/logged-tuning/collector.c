// Collectors send a heartbeat, list the sensors and sample each one. Both bugs end in a
// segmentation fault.
//
// Bug A: refresh_sensors frees the old list before it requests the new one. If the request fails,
// the list keeps its count but has no data, and sampling dereferences NULL.
//
// Bug B: renew_session opens the new handle without a context. After a session expiry, the watcher
// dereferences NULL.
#include <stdarg.h>
#include <stdatomic.h>
#include <time.h>

#include "../../recovery/common.h"

enum { TIMEOUT_MS = 6000, ROUND_S = 2 };

struct collector {
    zhandle_t *handle;
    struct String_vector sensors;
    atomic_int connections;
    bool is_provisioned;
};

static const char *bugs;

__attribute__((format(printf, 2, 3))) static void log_line(const char *level, const char *format,
                                                           ...) {
    char stamp[32], message[256];
    struct tm calendar;
    time_t now = time(NULL);
    strftime(stamp, sizeof stamp, "%b %e %T", gmtime_r(&now, &calendar));
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    printf("%s %s collector[%d]: %s: %s\n", stamp, name, getpid(), level, message);
}

static void on_session_event(zhandle_t *handle, int type, int state, const char *path,
                             void *context) {
    (void)path;
    struct collector *collector = context;
    if (type != ZOO_SESSION_EVENT) return;
    if (state == ZOO_CONNECTED_STATE) {
        int count = ++collector->connections;
        log_line("info", "connection %d is up, session 0x%llx", count,
                 (long long)zoo_client_id(handle)->client_id);
    } else {
        log_line("warning", "connection is down, state %d", state);
    }
}

static void open_session(struct collector *collector, void *context) {
    while (!(collector->handle =
                 zookeeper_init(servers, on_session_event, TIMEOUT_MS, NULL, context, 0))) {
        sleep(RETRY_DELAY_S);
    }
}

static void renew_session(struct collector *collector) {
    zookeeper_close(collector->handle);
    open_session(collector, strchr(bugs, 'B') ? NULL : collector);
}

static int provision(struct collector *collector) {
    static const char *const paths[] = {"/collectors", "/sensors", "/sensors/boiler",
                                        "/sensors/chiller", "/sensors/intake"};
    for (size_t index = 0; index < sizeof paths / sizeof *paths; index++) {
        int result =
            create(collector->handle, paths[index], "20", &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT);
        if (result != ZOK) return result;
    }
    collector->is_provisioned = true;
    return ZOK;
}

static int send_heartbeat(struct collector *collector) {
    char path[TEXT_SIZE], now[32];
    snprintf(path, sizeof path, "/collectors/%s", name);
    snprintf(now, sizeof now, "%lld", (long long)time(NULL));
    return put(collector->handle, path, now, &ZOO_OPEN_ACL_UNSAFE);
}

// Replaces the list of sensors. After an error, the caller continues with the previous list.
static void refresh_sensors(struct collector *collector) {
    struct String_vector fresh;
    if (strchr(bugs, 'A')) deallocate_String_vector(&collector->sensors);
    int result = zoo_get_children(collector->handle, "/sensors", 0, &fresh);
    if (result != ZOK) {
        log_line("warning", "cannot list sensors: %s", zerror(result));
        return;
    }
    deallocate_String_vector(&collector->sensors);
    collector->sensors = fresh;
}

static int sample_sensor(struct collector *collector, const char *sensor, unsigned batch) {
    char path[TEXT_SIZE], offset[32] = "";
    int size = sizeof offset - 1;
    snprintf(path, sizeof path, "/sensors/%s", sensor);
    int result = zoo_get(collector->handle, path, 0, offset, &size, NULL);
    if (result != ZOK) return result;
    double celsius = atof(offset) + rand() % 1000 / 100.0;
    log_line(celsius > 29.5 ? "warning" : "info", "batch %08x: %s reads %.2f C", batch, sensor,
             celsius);
    return ZOK;
}

static int collect(struct collector *collector) {
    int result = collector->is_provisioned ? ZOK : provision(collector);
    if (result == ZOK) result = send_heartbeat(collector);
    if (result != ZOK) return result;
    refresh_sensors(collector);
    unsigned batch = (unsigned)rand();
    for (int index = 0; result == ZOK && index < collector->sensors.count; index++) {
        result = sample_sensor(collector, collector->sensors.data[index], batch);
    }
    return result;
}

int main(int argc, char **argv) {
    static struct collector collector;
    initialize(argc, argv);
    bugs = getenv("BUGS") ? getenv("BUGS") : "";
    srand(arc4random());
    zoo_set_debug_level(ZOO_LOG_LEVEL_INFO);
    open_session(&collector, &collector);
    for (;; sleep(ROUND_S)) {
        if (is_unrecoverable(collector.handle)) renew_session(&collector);
        int result = collect(&collector);
        if (result != ZOK) log_line("error", "round failed: %s", zerror(result));
    }
}
