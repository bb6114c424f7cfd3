#include "conclave/failover/host/running_mark.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include <sys/un.h>
#include <unistd.h>

#include "conclave/base/digest.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/failover/candidate/candidate_context.h"

namespace conclave::election {
namespace {

// Processes in different containers can have the same pid, so socket names also have a slot number.
constexpr int kRunningMarkSlots = 8;

UniqueFd take_mark_slot(const std::string& candidate, std::int64_t pid, int slot) {
  const std::string purpose = "candidate-" + std::to_string(pid) + "-" + std::to_string(slot);
  return local_socket(purpose, candidate, ::bind);
}

}  // namespace

UniqueFd local_socket(const std::string& purpose, const std::string& identity,
                      int (*call)(int, const sockaddr*, socklen_t)) {
  const std::string name = "conclave-" + purpose + "-" + std::to_string(fnv1a(identity));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::ranges::copy(name, address.sun_path + 1);
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  UniqueFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (call(socket.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0) socket.reset();
  return socket;
}

// The socket's name omits the user and the cluster's endpoints, so that a restart with other
// settings still finds the old process. A false match only makes us wait for a lease to expire.
RunningMark::RunningMark(const std::string& election, const std::string& value)
    : candidate_(election + '\n' + value) {
  for (; slot_ < kRunningMarkSlots; ++slot_) {
    socket_ = take_mark_slot(candidate_, ::getpid(), slot_);
    if (socket_.valid()) break;
  }
}

bool RunningMark::is_absent(std::int64_t pid) const {
  for (int slot = 0; slot < kRunningMarkSlots; ++slot) {
    const bool is_own = pid == ::getpid() && slot == slot_;
    if (!is_own && !take_mark_slot(candidate_, pid, slot).valid()) return false;
  }
  return true;
}

void recognize_predecessors(CandidateConfig& config, std::shared_ptr<const RunningMark> mark) {
  const MachineIdentity here = MachineIdentity::of_this_process();
  // Publish this host's identity only if our socket is bound. Otherwise another process on this
  // host would find no socket, conclude that we had died, and end our term.
  if (mark->is_visible()) config.runs_on = here.encode();
  config.is_gone = [mark = std::move(mark), here](const std::string& runs_on, std::int64_t pid) {
    return here.covers(runs_on) && mark->is_absent(pid);
  };
}

}  // namespace conclave::election
