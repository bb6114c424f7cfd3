#include "conclave/client/grpc/process_settings.h"

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <mutex>
#include <thread>

#include <absl/synchronization/mutex.h>
#include <grpc/grpc.h>
#include <grpcpp/grpcpp.h>
#include <openssl/crypto.h>
#include <pthread.h>

#include "conclave/base/check.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"

namespace conclave::client {
namespace {

std::atomic<bool> has_bandwidth_probes = true;
std::atomic<bool> is_kept = false;  // until the process exits

// gRPC runs until its pause before the next attempt to connect is over, which takes up to 1.2 s.
constexpr std::chrono::milliseconds kGrpcStopTimeout{1500};

// Fork handlers use these variables, so no mutex may guard them.
std::atomic<int> live_clients = 0;
// Its constructor only stores a zero. NOLINTNEXTLINE(bugprone-throwing-static-initialization)
std::atomic<std::chrono::steady_clock::time_point> last_client_ended_at;
// False if something other than our clients keeps gRPC running, so that waiting is of no use.
std::atomic<bool> expects_grpc_to_stop = true;
std::atomic<bool> has_inherited_grpc = false;
thread_local bool forks_with_grpc_running = false;

void before_fork() {
  forks_with_grpc_running = false;
  // If a client exists, the child cannot connect anyway. If this process has itself inherited a
  // running gRPC, the mutex of grpc_is_initialized() may be locked for ever.
  if (live_clients > 0 || has_inherited_grpc) return;
  const auto deadline = last_client_ended_at.load() + kGrpcStopTimeout;
  while (expects_grpc_to_stop && grpc_is_initialized() != 0 &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  forks_with_grpc_running = grpc_is_initialized() != 0;
  expects_grpc_to_stop = !forks_with_grpc_running;
}

}  // namespace

void note_client_began() {
  static std::once_flag first;
  std::call_once(first, [] { expects_grpc_to_stop = grpc_is_initialized() == 0; });
  ++live_clients;
}

void note_client_ended() {
  // Registered after gRPC's own handlers, so that before_fork() runs ahead of them.
  static const int registered = ::pthread_atfork(before_fork, nullptr, [] {
    if (forks_with_grpc_running) has_inherited_grpc = true;
  });
  CONCLAVE_CHECK(registered == 0, "no memory for a fork handler");
  // gRPC cannot stop after one of its threads has failed to start: it waits for that thread for
  // ever. So it is left running in a process that is close to its limit.
  constexpr int kSpareThreads = 16;
  const bool would_stop = live_clients == 1 && !is_kept && !has_inherited_grpc;
  if (would_stop && grpc_is_initialized() != 0 && !check_spare(kSpareThreads, 0)) {
    keep_grpc_until_exit();
  }
  last_client_ended_at = std::chrono::steady_clock::now();
  --live_clients;
}

bool lacks_grpc_threads() {
  // With this variable, some builds of gRPC start their threads again in the child.
  // The library never changes the environment. NOLINTNEXTLINE(concurrency-mt-unsafe)
  return has_inherited_grpc && std::getenv("GRPC_ENABLE_FORK_SUPPORT") == nullptr;
}

Result<void> check_grpc_can_start() {
  // The threads and descriptors that gRPC, the poller and the first connection need.
  constexpr int kThreads = 8;
  constexpr int kDescriptors = 6;
  if (has_inherited_grpc || grpc_is_initialized() != 0) return {};
  return check_spare(kThreads, kDescriptors);
}

void turn_off_deadlock_search() {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
}

void keep_openssl_at_exit() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

void keep_grpc_until_exit() {
  keep_openssl_at_exit();
  if (!check_grpc_can_start()) return;  // The first client reports that.
  is_kept = true;
  const ScopedSignalMask blocked;
  // Unlike grpc_init(), a channel also keeps gRPC's event engine. Without a call it never connects.
  // Without `volatile` the compiler drops the pointer, and leak checkers report the channel.
  [[maybe_unused]] static const auto* const volatile idle = new std::shared_ptr<grpc::Channel>(
      grpc::CreateChannel("unix:/dev/null", grpc::InsecureChannelCredentials()));
}

void turn_off_bandwidth_probes() {
  has_bandwidth_probes = false;
}

bool probes_bandwidth() {
  return has_bandwidth_probes;
}

}  // namespace conclave::client
