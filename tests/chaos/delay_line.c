// delay_line HOST_FD SWITCH_FD DELAY_US JITTER_US [NUMBER...]
//
// A cable between two tap devices, for kernels without netem. It holds back each frame that the
// host sends, for the delay plus or minus the jitter. With numbers, it holds back only the frames
// for hardware addresses that end in one of them. Delayed frames keep their order.
#define _GNU_SOURCE
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { kFrameBytes = 1518, kCapacity = 8192, kLastByteOfReceiver = 5, kMillion = 1000000 };

struct Frame {
  int64_t due_us;
  ssize_t size;
  unsigned char bytes[kFrameBytes];
};

static struct Frame queue[kCapacity];

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * kMillion + now.tv_nsec / 1000;
}

static bool receive(int tap, struct Frame* frame) {
  frame->size = read(tap, frame->bytes, sizeof(frame->bytes));
  return frame->size > 0;
}

// A device that is down refuses the frame. It is then lost, as on a real cable.
static bool deliver(int tap, const struct Frame* frame) {
  return write(tap, frame->bytes, (size_t)frame->size) > 0;
}

int main(int count, char** words) {
  if (count < 5) return 2;
  const int host = atoi(words[1]), to_switch = atoi(words[2]);
  const int64_t delay_us = atoi(words[3]), jitter_us = atoi(words[4]);
  bool is_far[256] = {false};
  for (int index = 5; index < count; ++index) is_far[(unsigned char)atoi(words[index])] = true;
  srandom((unsigned)now_us());
  // A real network does not wait for the hosts' processors. If either call is refused, the round
  // trip that the run measures shows the effect.
  sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1});
  prctl(PR_SET_TIMERSLACK, 1);

  size_t first = 0, length = 0;
  for (;;) {
    for (; length > 0 && queue[first].due_us <= now_us(); --length) {
      deliver(to_switch, &queue[first]);
      first = (first + 1) % kCapacity;
    }
    int64_t wait_us = length > 0 ? queue[first].due_us - now_us() : 0;
    if (wait_us < 0) wait_us = 0;
    const struct timespec wait = {wait_us / kMillion, wait_us % kMillion * 1000};
    struct pollfd taps[] = {{host, length < kCapacity ? POLLIN : 0, 0}, {to_switch, POLLIN, 0}};
    ppoll(taps, 2, length > 0 ? &wait : NULL, NULL);
    if ((taps[0].revents | taps[1].revents) & (POLLERR | POLLHUP | POLLNVAL)) return 0;

    struct Frame frame;
    if (taps[1].revents && receive(to_switch, &frame)) deliver(host, &frame);
    if (!taps[0].revents || !receive(host, &frame)) continue;
    if (count == 5 || is_far[frame.bytes[kLastByteOfReceiver]]) {
      frame.due_us = now_us() + delay_us - jitter_us + random() % (2 * jitter_us + 1);
      queue[(first + length++) % kCapacity] = frame;
    } else {
      deliver(to_switch, &frame);
    }
  }
}
