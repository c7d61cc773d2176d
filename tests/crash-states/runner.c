// Executes file operations in the working directory, and prints its tree on one line.
//
// Usage: runner OPERATION...
//
// `sequences.py` describes the operations that change files. In addition, `dump` prints the tree,
// `print WORD` prints a word, and `until MS` sleeps until that long after the runner's start.
// `once` creates a marker file. If the marker exists, it prints the tree and exits instead.
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static const char MARKER[] = ".started";
static const char *operation;
static struct timespec started;
static _Alignas(4096) char buffer[1 << 16];

static long must(long result) {
    if (result < 0) {
        perror(operation);
        exit(1);
    }
    return result;
}

// Prints `PATH:MODE:LINKS=RUNS`. A run is a letter and its count, with `_` for zero bytes.
static void dump_file(const char *path, const struct stat *status) {
    int file = must(open(path, O_RDONLY));
    long size = must(read(file, buffer, sizeof buffer));
    printf(" %s:%o:%ld=", path + 2, status->st_mode & 0777, (long)status->st_nlink);
    for (long start = 0, end = 0; start < size; start = end) {
        char byte = buffer[start];
        while (end < size && buffer[end] == byte) end++;
        printf("%c%ld", byte == 0 ? '_' : byte >= 'A' && byte <= 'z' ? byte : '?', end - start);
    }
    close(file);
}

static void dump_directory(const char *directory) {
    struct dirent **entries;
    int count = must(scandir(directory, &entries, NULL, alphasort));
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (name[0] == '.' || !strcmp(name, "lost+found")) continue;
        char path[512];
        struct stat status;
        snprintf(path, sizeof path, "%s/%s", directory, name);
        must(stat(path, &status));
        if (S_ISDIR(status.st_mode)) {
            printf(" %s/", path + 2);
            dump_directory(path);
        } else {
            dump_file(path, &status);
        }
    }
}

static void dump(void) {
    printf("tree");
    dump_directory(".");
    puts("");
}

static void sleep_until(long ms) {
    long ns = started.tv_nsec + ms * 1000000;
    struct timespec end = {started.tv_sec + ns / 1000000000, ns % 1000000000};
    must(-clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL));
}

static void execute(void) {
    char name[16] = "", path[32] = "", other[32] = "", letter = 0;
    long length = 0;
    sscanf(operation, "%15s %31s %31s %ld %c", name, path, other, &length, &letter);
    long offset = atol(other);
    int file = -1;
    memset(buffer, letter, length);
#define IS(word) (!strcmp(name, word))
#define OPEN(flags) (file = must(open(path, flags, 0644)))
    if IS("create") OPEN(O_WRONLY | O_CREAT | O_EXCL);
    else if IS("write") must(pwrite(OPEN(O_WRONLY), buffer, length, offset));
    else if IS("append") must(write(OPEN(O_WRONLY | O_APPEND), buffer, length));
    else if IS("rewrite") must(write(OPEN(O_WRONLY | O_TRUNC), buffer, length));
    else if IS("dsync") must(pwrite(OPEN(O_WRONLY | O_DSYNC), buffer, length, offset));
    else if IS("direct") must(pwrite(OPEN(O_WRONLY | O_DIRECT), buffer, length, offset));
    else if (IS("store") || IS("msync")) {
        char *map = mmap(NULL, offset + length, PROT_READ | PROT_WRITE, MAP_SHARED, OPEN(O_RDWR), 0);
        must(map == MAP_FAILED ? -1 : 0);
        memset(map + offset, letter, length);
        if IS("msync") must(msync(map + offset / 4096 * 4096, offset % 4096 + length, MS_SYNC));
    }
    else if IS("writeback")
        must(sync_file_range(OPEN(O_WRONLY), offset, length, SYNC_FILE_RANGE_WRITE_AND_WAIT));
    else if IS("fallocate") must(fallocate(OPEN(O_WRONLY), 0, offset, length));
    else if IS("truncate") must(ftruncate(OPEN(O_WRONLY), offset));
    else if IS("fsync") must(fsync(OPEN(O_RDONLY)));
    else if IS("fdatasync") must(fdatasync(OPEN(O_RDONLY)));
    else if IS("syncfs") must(syncfs(OPEN(O_RDONLY)));
    else if IS("rename") must(rename(path, other));
    else if IS("link") must(link(path, other));
    else if IS("unlink") must(unlink(path));
    else if IS("mkdir") must(mkdir(path, 0755));
    else if IS("rmdir") must(rmdir(path));
    else if IS("chmod") must(chmod(path, strtol(other, NULL, 8)));
    else if IS("sleep") sleep(atoi(path));
    else if IS("until") sleep_until(atol(path));
    else if IS("print") puts(path);
    else if IS("dump") dump();
    else if IS("once") {
        if (access(MARKER, F_OK) == 0) {
            dump();
            exit(0);
        }
        file = must(creat(MARKER, 0644));
    } else {
        fprintf(stderr, "error: unknown operation \"%s\"\n", operation);
        exit(2);
    }
    if (file >= 0) close(file);
}

int main(int count, char **arguments) {
    clock_gettime(CLOCK_MONOTONIC, &started);
    setlinebuf(stdout);
    umask(022);
    for (int i = 1; i < count; i++) {
        operation = arguments[i];
        execute();
    }
}
