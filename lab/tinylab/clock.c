// Changes the time of day for the service on the lab's hosts, which share this machine's clock and may not set it. The
// service preloads this library. It adds the seconds in the file LAB_CLOCK, a little-endian 64-bit number. The monotonic
// clock stays right. (libfaketime 0.9.10 cannot replace this: if it leaves that clock alone, Python's time.sleep fails.)
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *shift_seconds;
static int (*real)(clockid_t, struct timespec *);

#pragma weak dlsym  // before glibc 2.34, only programs that load libdl have it

__attribute__((constructor)) static void begin(void) {
  if (dlsym) real = dlsym(RTLD_NEXT, "clock_gettime");
  const char *path = getenv("LAB_CLOCK");
  int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return;
  void *page = mmap(NULL, sizeof *shift_seconds, PROT_READ, MAP_SHARED, file, 0);
  if (page != MAP_FAILED) shift_seconds = page;
  close(file);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = real ? real(clock, now) : (int)syscall(SYS_clock_gettime, clock, now);  // called before `begin`
  if (!result && shift_seconds && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) now->tv_sec += *shift_seconds;
  return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  now->tv_sec = exact.tv_sec;
  now->tv_usec = exact.tv_nsec / 1000;
  return 0;
}

time_t time(time_t *at) {
  struct timespec exact;
  clock_gettime(CLOCK_REALTIME, &exact);
  if (at) *at = exact.tv_sec;
  return exact.tv_sec;
}
