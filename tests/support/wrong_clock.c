// A library for LD_PRELOAD that gives a process a wall clock of its own. That clock is ahead by
// $CLOCK_AHEAD_S seconds, plus the 64-bit number in the file $CLOCK_FILE.
//
// A change of that number acts as a step of the clock does in Linux: a wait for a time on the wall
// clock lasts longer or ends early, also if it is under way. For that, such a wait is cut into
// slices, which its caller does not notice. The kernel's timers and the dates of files stay right.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { kSecond_ns = 1000000000, kSlice_ns = kSecond_ns / 10, kSignalCounts = 4093 };

// The function that this library hides. It may be needed before any constructor has run.
#define REAL(name)                               \
  ({                                             \
    static void* _Atomic found;                  \
    if (!found) found = dlsym(RTLD_NEXT, #name); \
    (__typeof__(&name))found;                    \
  })

static int64_t fixed_s;
static const _Atomic int64_t* stepped_s;

// A server may overwrite its environment, or give up its rights, so both are used at the start.
__attribute__((constructor)) static void find_offset(void) {
  const char* ahead_s = getenv("CLOCK_AHEAD_S");
  if (ahead_s) fixed_s = atol(ahead_s);
  const char* path = getenv("CLOCK_FILE");
  if (!path || !*path) return;
  const int file = open(path, O_RDONLY);
  stepped_s = mmap(NULL, sizeof *stepped_s, PROT_READ, MAP_SHARED, file, 0);
  if (stepped_s == MAP_FAILED) abort();
  close(file);
}

static int64_t offset_s(void) {
  return fixed_s + (stepped_s ? *stepped_s : 0);
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = REAL(clock_gettime)(clock, now);
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec += offset_s();
  return result;
}

static struct timespec wall_time(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return now;
}

int gettimeofday(struct timeval* restrict result, void* restrict zone) {
  (void)zone;
  const struct timespec now = wall_time();
  *result = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

time_t time(time_t* copy) {
  const time_t now = wall_time().tv_sec;
  if (copy) *copy = now;
  return now;
}

static bool is_before(struct timespec a, struct timespec b) {
  return a.tv_sec < b.tv_sec || (a.tv_sec == b.tv_sec && a.tv_nsec < b.tv_nsec);
}

// When the next slice of a wait for `end` is over, by the machine's clock.
static struct timespec end_of_slice(struct timespec end) {
  const int64_t ahead_s = offset_s();
  struct timespec slice;
  REAL(clock_gettime)(CLOCK_REALTIME, &slice);
  slice.tv_sec += ahead_s + (slice.tv_nsec + kSlice_ns) / kSecond_ns;
  slice.tv_nsec = (slice.tv_nsec + kSlice_ns) % kSecond_ns;
  if (is_before(end, slice)) slice = end;
  slice.tv_sec = slice.tv_sec > ahead_s ? slice.tv_sec - ahead_s : 0;
  return slice;
}

// Returns the result of `wait`, which waits until `slice`. It is repeated while `has_timed_out`
// holds of its `result`, and `end` has not come.
#define RETURN_IN_SLICES(end, wait, has_timed_out)                          \
  for (;;) {                                                                \
    const struct timespec slice = end_of_slice(*(end));                     \
    const __auto_type result = (wait);                                      \
    if (!(has_timed_out) || !is_before(wall_time(), *(end))) return result; \
  }

int clock_nanosleep(clockid_t clock, int flags, const struct timespec* end, struct timespec* left) {
  if (clock != CLOCK_REALTIME || !(flags & TIMER_ABSTIME))
    return REAL(clock_nanosleep)(clock, flags, end, left);
  RETURN_IN_SLICES(end, REAL(clock_nanosleep)(clock, flags, &slice, left), result == 0)
}

int sem_clockwait(sem_t* semaphore, clockid_t clock, const struct timespec* end) {
  if (clock != CLOCK_REALTIME) return REAL(sem_clockwait)(semaphore, clock, end);
  RETURN_IN_SLICES(end, REAL(sem_clockwait)(semaphore, clock, &slice), result && errno == ETIMEDOUT)
}

int sem_timedwait(sem_t* semaphore, const struct timespec* end) {
  return sem_clockwait(semaphore, CLOCK_REALTIME, end);
}

int pthread_mutex_clocklock(pthread_mutex_t* mutex, clockid_t clock, const struct timespec* end) {
  if (clock != CLOCK_REALTIME) return REAL(pthread_mutex_clocklock)(mutex, clock, end);
  RETURN_IN_SLICES(end, REAL(pthread_mutex_clocklock)(mutex, clock, &slice), result == ETIMEDOUT)
}

int pthread_mutex_timedlock(pthread_mutex_t* mutex, const struct timespec* end) {
  return pthread_mutex_clocklock(mutex, CLOCK_REALTIME, end);
}

// A signal between two slices would be lost, so signals are counted. Waking the caller after each
// slice would hide its fault, because it would then compute a new deadline.
static atomic_uint* signals_of(const pthread_cond_t* condition) {
  static atomic_uint counts[kSignalCounts];
  return &counts[(uintptr_t)condition % kSignalCounts];
}

int pthread_cond_signal(pthread_cond_t* condition) {
  ++*signals_of(condition);
  return REAL(pthread_cond_signal)(condition);
}

int pthread_cond_broadcast(pthread_cond_t* condition) {
  ++*signals_of(condition);
  return REAL(pthread_cond_broadcast)(condition);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* end) {
  const __auto_type wait = REAL(pthread_cond_clockwait);
  if (clock != CLOCK_REALTIME) return wait(condition, mutex, clock, end);
  const unsigned seen = *signals_of(condition);
  RETURN_IN_SLICES(end, *signals_of(condition) != seen ? 0 : wait(condition, mutex, clock, &slice),
                   result == ETIMEDOUT)
}

// No function tells a condition variable's clock, but only the wall clock has run for 30 years.
int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                           const struct timespec* end) {
  if (end->tv_sec < 1000000000) return REAL(pthread_cond_timedwait)(condition, mutex, end);
  return pthread_cond_clockwait(condition, mutex, CLOCK_REALTIME, end);
}

// Abseil and the C++ library wait for a futex in this way.
long syscall(long number, ...) {
  long words[6];
  va_list list;
  va_start(list, number);
  for (int i = 0; i < 6; ++i) words[i] = va_arg(list, long);
  va_end(list);
  const __auto_type call = REAL(syscall);
  const int operation = (int)words[1] & ~FUTEX_PRIVATE_FLAG;
  const struct timespec* end = (const struct timespec*)words[3];
  if (number != SYS_futex || operation != (FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME) || !end)
    return call(number, words[0], words[1], words[2], words[3], words[4], words[5]);
  RETURN_IN_SLICES(end, call(number, words[0], words[1], words[2], &slice, words[4], words[5]),
                   result && errno == ETIMEDOUT)
}
