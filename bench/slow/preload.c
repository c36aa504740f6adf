/* Faults inside a master, for LD_PRELOAD. Files in the folder of its host control them (faults.py). */
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int host;
static _Atomic int database_hangs;

__attribute__((constructor)) static void open_host(void) {
    host = open(getenv("TINYSNS_LOCAL_HOST"), O_PATH | O_CLOEXEC);
}

/* The size of a file is its value, because a size changes atomically. */
static long value_of(const char *name) {
    struct stat found;
    return fstatat(host, name, &found, 0) ? 0 : found.st_size;
}

static void hang_if_database(int fd) {
    char link[40], path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, "/sns.db")) return;
    mkdirat(host, "has-hung", 0700);
    while ((database_hangs = value_of("hang"))) usleep(50000);
}

static int sync_late(long call, int fd) {
    long delay_ms = value_of("fsync-ms");
    if (delay_ms) usleep(1000 * delay_ms);
    if (value_of("hang")) hang_if_database(fd);
    return syscall(call, fd);
}

int fsync(int fd) { return sync_late(SYS_fsync, fd); }
int fdatasync(int fd) { return sync_late(SYS_fdatasync, fd); }

ssize_t pwrite64(int fd, const void *data, size_t size, off64_t at) {
    if (database_hangs) hang_if_database(fd);
    return syscall(SYS_pwrite64, fd, data, size, at);
}

/* On loopback, only this mark shows the packet filter which master has sent a packet. */
int socket(int domain, int type, int protocol) {
    int mark = value_of("mark");
    int fd = syscall(SYS_socket, domain, type, protocol);
    if (fd >= 0 && mark) setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof mark);
    return fd;
}
