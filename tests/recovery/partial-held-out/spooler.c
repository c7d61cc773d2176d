// Spoolers poll for rare print jobs, and claim a job by deleting it, so each is printed at most
// once. A spooler can lose every race.
//
// Flaw: when the twin replaces an expired handle, it passes the old session's ID to zookeeper_init.
// The servers reject every such handle, so that spooler never polls again.
#include "../common.h"

enum { POLL_PERIOD_S = 5, SUBMIT_PERIOD_S = 35 };

static int submit(zhandle_t *handle) {
    int result = create(handle, "/spool/job-", name, &ZOO_OPEN_ACL_UNSAFE,
                        ZOO_PERSISTENT_SEQUENTIAL);
    if (result == ZOK) puts("submitted a job");
    return result;
}

static int print_jobs(zhandle_t *handle) {
    struct String_vector jobs;
    int result = zoo_get_children(handle, "/spool", 0, &jobs);
    if (result != ZOK) return result;
    for (int index = 0; index < jobs.count && result == ZOK; index++) {
        char path[TEXT_SIZE];
        snprintf(path, sizeof path, "/spool/%s", jobs.data[index]);
        result = zoo_delete(handle, path, ANY_VERSION);
        if (result == ZOK) printf("printed %s\n", jobs.data[index]);
        if (result == ZNONODE) result = ZOK;
    }
    deallocate_String_vector(&jobs);
    return result;
}

static zhandle_t *replace(zhandle_t *handle) {
    clientid_t session = *zoo_client_id(handle);
    zookeeper_close(handle);
    return open_handle(NULL, flawed ? &session : NULL);
}

int main(int argc, char **argv) {
    initialize(argc, argv);
    bool is_submitter = strcmp(role, "submitter") == 0;
    zhandle_t *handle = open_handle(NULL, NULL);
    for (;; sleep(is_submitter ? SUBMIT_PERIOD_S : POLL_PERIOD_S)) {
        if (is_unrecoverable(handle)) handle = replace(handle);
        int result = is_submitter ? submit(handle) : print_jobs(handle);
        if (result == ZNONODE) {
            result = create(handle, "/spool", "", &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT);
        }
        if (result != ZOK) printf("will retry: %s\n", zerror(result));
    }
}
