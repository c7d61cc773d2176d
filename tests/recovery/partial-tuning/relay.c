// The active relay forwards three feeds, with one thread for each, and its standby idles. The
// threads wait while the relay is disconnected. Forwarding is idempotent, so relays may overlap.
//
// Flaw: after a reconnection, the twin calls pthread_cond_signal instead of pthread_cond_broadcast.
// If several threads were waiting, one resumes and the others stay blocked.
#include <pthread.h>
#include <semaphore.h>

#include "../common.h"

static struct feed {
    const char *path;
    unsigned period_s;
} feeds[] = {{"/orders", 1}, {"/payments", 2}, {"/refunds", 20}};

static zhandle_t *handle;
static pthread_rwlock_t handle_lock = PTHREAD_RWLOCK_INITIALIZER;
static pthread_mutex_t state_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t state_changed = PTHREAD_COND_INITIALIZER;
static bool is_connected, is_active;
static sem_t events;

static void on_event(zhandle_t *source, int type, int state, const char *path, void *context) {
    (void)source, (void)path, (void)context;
    if (type == ZOO_SESSION_EVENT) {
        pthread_mutex_lock(&state_lock);
        is_connected = state == ZOO_CONNECTED_STATE;
        if (is_connected) (flawed ? pthread_cond_signal : pthread_cond_broadcast)(&state_changed);
        pthread_mutex_unlock(&state_lock);
    }
    sem_post(&events);
}

static void set_active(bool value) {
    pthread_mutex_lock(&state_lock);
    if (is_active != value) {
        is_active = value;
        puts(value ? "became active" : "became standby");
        pthread_cond_broadcast(&state_changed);
    }
    pthread_mutex_unlock(&state_lock);
}

static void *forward(void *argument) {
    for (const struct feed *feed = argument;; sleep(feed->period_s)) {
        pthread_mutex_lock(&state_lock);
        while (!is_connected || !is_active) pthread_cond_wait(&state_changed, &state_lock);
        pthread_mutex_unlock(&state_lock);
        pthread_rwlock_rdlock(&handle_lock);
        int result = put(handle, feed->path, name, &ZOO_OPEN_ACL_UNSAFE);
        pthread_rwlock_unlock(&handle_lock);
        printf("forwarding %s: %s\n", feed->path, zerror(result));
    }
    return NULL;
}

// Tries to take the lock, and watches it.
static int elect(void) {
    struct Stat stat;
    int result = create(handle, "/active-relay", name, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL);
    if (result == ZOK) result = zoo_exists(handle, "/active-relay", 1, &stat);
    if (result == ZOK) set_active(stat.ephemeralOwner == zoo_client_id(handle)->client_id);
    return result;
}

int main(int argc, char **argv) {
    initialize(argc, argv);
    sem_init(&events, 0, 0);
    handle = open_handle(on_event, NULL);
    for (size_t index = 0; index < sizeof feeds / sizeof *feeds; index++) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, forward, &feeds[index])) return EXIT_FAILURE;
    }
    for (;;) {
        if (is_unrecoverable(handle)) {
            set_active(false);
            pthread_rwlock_wrlock(&handle_lock);
            zookeeper_close(handle);
            handle = open_handle(on_event, NULL);
            pthread_rwlock_unlock(&handle_lock);
        }
        if (elect() == ZOK) {
            sem_wait(&events);
        } else {
            sleep(RETRY_DELAY_S);
        }
    }
}
