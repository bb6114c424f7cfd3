// A library for LD_PRELOAD. The dates of certificates are set and checked by time(), so with it the
// sample site's certificates never expire. Time-outs and leases use other clocks, and run as usual.

#include <time.h>

time_t time(time_t* copy) {
  const time_t new_year_2020 = 1577836800;
  if (copy != NULL) *copy = new_year_2020;
  return new_year_2020;
}
