// Arguments and ZooKeeper helpers that both twins share. Usage: APPLICATION SERVERS NAME [ROLE]
#pragma once

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

enum { ANY_VERSION = -1, SESSION_TIMEOUT_MS = 10000, RETRY_DELAY_S = 1, TEXT_SIZE = 128 };

static bool flawed;
static const char *servers, *name, *role;

static inline void initialize(int count, char **arguments) {
    const char *twin = getenv("TWIN");
    flawed = twin && strcmp(twin, "flawed") == 0;
    servers = arguments[1];
    name = arguments[2];
    role = count > 3 ? arguments[3] : "";
    setvbuf(stdout, NULL, _IOLBF, 0);
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
}

// Returns a handle that connects in the background. The watcher may be NULL. If `session` is NULL,
// the handle gets a new session.
static inline zhandle_t *open_handle(watcher_fn watcher, const clientid_t *session) {
    zhandle_t *handle;
    while (!(handle = zookeeper_init(servers, watcher, SESSION_TIMEOUT_MS, session, NULL, 0))) {
        sleep(RETRY_DELAY_S);
    }
    return handle;
}

// Creates a node, unless it already exists.
static inline int create(zhandle_t *handle, const char *path, const char *data,
                         const struct ACL_vector *acl, int mode) {
    int result = zoo_create(handle, path, data, (int)strlen(data), acl, mode, NULL, 0);
    return result == ZNODEEXISTS ? ZOK : result;
}

// Overwrites a persistent node, or creates it if it is missing.
static inline int put(zhandle_t *handle, const char *path, const char *data,
                      const struct ACL_vector *acl) {
    int result = zoo_set(handle, path, data, (int)strlen(data), ANY_VERSION);
    return result == ZNONODE ? create(handle, path, data, acl, ZOO_PERSISTENT) : result;
}
