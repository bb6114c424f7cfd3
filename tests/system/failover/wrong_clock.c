// Preloaded into PostgreSQL or Redis. The clock of its timestamps is $CLOCK_AHEAD_S seconds ahead.
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>

int gettimeofday(struct timeval* restrict result, void* restrict zone) {
  (void)zone;
  const char* ahead_s = getenv("CLOCK_AHEAD_S");
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  result->tv_sec = now.tv_sec + (ahead_s ? atol(ahead_s) : 0);
  result->tv_usec = now.tv_nsec / 1000;
  return 0;
}

// pg_ctl recognizes its server by the time of its start.
time_t time(time_t* result) {
  struct timeval now;
  gettimeofday(&now, NULL);
  if (result) *result = now.tv_sec;
  return now.tv_sec;
}
