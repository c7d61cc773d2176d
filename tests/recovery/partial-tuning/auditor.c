// Auditors scan a public directory every three seconds. After every eighth scan, they write a
// report to a node that requires authentication.
//
// Flaw: the twin authenticates only its first handle. After its session expires, scans succeed on
// the new handle, but every report fails with ZNOAUTH.
#include "../common.h"

enum { SCAN_PERIOD_S = 3, SCANS_PER_REPORT = 8 };

static void authenticate(zhandle_t *handle) {
    static const char credentials[] = "auditor:example";
    // The client stores the credentials, and sends them on each of this handle's connections.
    zoo_add_auth(handle, "digest", credentials, sizeof credentials - 1, NULL, NULL);
}

static int scan(zhandle_t *handle, int *count) {
    struct String_vector nodes;
    int result = zoo_get_children(handle, "/", 0, &nodes);
    if (result == ZOK) {
        *count = nodes.count;
        deallocate_String_vector(&nodes);
    }
    return result;
}

static void report(zhandle_t *handle, int count) {
    char path[TEXT_SIZE], text[TEXT_SIZE];
    snprintf(path, sizeof path, "/report-%s", name);
    snprintf(text, sizeof text, "nodes=%d", count);
    int result = put(handle, path, text, &ZOO_CREATOR_ALL_ACL);
    if (result == ZOK) {
        printf("reported %s\n", text);
    } else {
        printf("report failed: %s\n", zerror(result));
    }
}

int main(int argc, char **argv) {
    initialize(argc, argv);
    zhandle_t *handle = open_handle(NULL, NULL);
    authenticate(handle);
    for (unsigned scans = 0;; sleep(SCAN_PERIOD_S)) {
        if (is_unrecoverable(handle)) {
            puts("replacing the expired session");
            zookeeper_close(handle);
            handle = open_handle(NULL, NULL);
            if (!flawed) authenticate(handle);
        }
        int count = 0, result = scan(handle, &count);
        if (result != ZOK) {
            printf("scan failed: %s\n", zerror(result));
        } else if (scans++ % SCANS_PER_REPORT == 0) {
            report(handle, count);
        }
    }
}
