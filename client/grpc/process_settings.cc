#include "conclave/client/grpc/process_settings.h"

#include <atomic>

#include <absl/synchronization/mutex.h>
#include <grpcpp/grpcpp.h>
#include <openssl/crypto.h>

namespace conclave::client {
namespace {

std::atomic<bool> has_bandwidth_probes = true;

}  // namespace

void turn_off_deadlock_search() {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
}

void keep_openssl_at_exit() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

void keep_grpc_until_exit() {
  keep_openssl_at_exit();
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
