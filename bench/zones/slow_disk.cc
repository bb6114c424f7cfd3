#include "conclave/bench/zones/slow_disk.h"

#include <array>
#include <cstddef>
#include <thread>

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace conclave::bench {
namespace {

// The filter applies to the calling thread and its descendants, and cannot be removed.
UniqueFd intercept_syncs() {
  std::array<sock_filter, 5> steps{{
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
      {BPF_JMP | BPF_JEQ | BPF_K, 2, 0, SYS_fsync},
      {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, SYS_fdatasync},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_USER_NOTIF},
  }};
  const sock_fprog filter{steps.size(), steps.data()};
  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) return {};
  return UniqueFd(static_cast<int>(
      ::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter)));
}

}  // namespace

Result<void> SlowDisk::run(const std::function<void()>& work) {
  std::thread([&] {
    notifications_ = intercept_syncs();
    if (!notifications_) return;
    thread_.watch(notifications_.get(), [this] { hold_back(); });
    work();
  }).join();
  if (!notifications_) return Error{Errc::refused, "this kernel cannot delay syncs with seccomp"};
  return {};
}

void SlowDisk::hold_back() {
  // The descriptor also wakes its reader when the last process has ended. Receiving would block.
  pollfd state{notifications_.get(), POLLIN, 0};
  ::poll(&state, 1, 0);
  if ((state.revents & POLLHUP) != 0) return thread_.forget(notifications_.get());
  seccomp_notif call{};
  if ((state.revents & POLLIN) == 0 ||
      ::ioctl(notifications_.get(), SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
    return;
  }
  ++syncs_;
  thread_.after_delay([this, id = call.id] {
    seccomp_notif_resp go_on{
        .id = id, .val = 0, .error = 0, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    ::ioctl(notifications_.get(), SECCOMP_IOCTL_NOTIF_SEND, &go_on);
  });
}

}  // namespace conclave::bench
