#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/pipe/calls.h"
#include "conclave/registry/balancer.h"
#include "conclave/registry/directory.h"

namespace conclave::pipe_bridge {

// Looks up service instances. The first request for a service starts following it, so later
// requests are answered from memory, even while the cluster is unreachable.
class Services {
 public:
  explicit Services(Calls& calls) : calls_(calls) {}

  // These handle the operations `instances`, `pick`, `copy_service` and `close_service`. If they
  // return an error, the caller must send the reply.
  Result<void> instances(Call& call, Request& request);
  Result<void> pick(Call& call, Request& request);
  Result<void> copy(Call& call, Request& request);
  Result<void> close(Call& call, Request& request);
  // Call this regularly. It sends `copy` events for changed services, and retries failed reads.
  void tick();
  // Cancels all attempts to read a service, so that they do not delay the exit.
  void stop();

 private:
  struct Followed {
    DirectoryOptions options;
    std::optional<Directory> directory;
    std::shared_ptr<const ServiceView> inherited;  // the instances that an earlier pipe process saw
    bool is_opening = false;
    std::stop_source closed;
    // The callbacks to run when the attempt to open `directory` has succeeded or failed.
    std::vector<std::function<void(const Result<void>&)>> waiting;
    std::shared_ptr<const DirectoryView> view;  // the view that was sent last
    std::string version = "inherited";          // the version of `view`
    std::string copy_name;
    std::shared_ptr<const ServiceView> copied;
    Instant next_copy_at;
    Balancer by_weight;
    Balancer by_key{{.policy = BalancePolicy::consistent_hash}};
  };
  using Pointer = std::shared_ptr<Followed>;
  using Use = std::function<void(const std::shared_ptr<const ServiceView>&)>;

  Pointer find_or_add(const DirectoryOptions& options);
  // Calls `use` with the latest instances or, during an outage, with those from an earlier pipe
  // process. `seen` is the version that the program already has. If `seen` is set, the call waits
  // for an unreachable cluster instead of failing.
  void with_service(const Call& call, const Pointer& followed,
                    const std::optional<std::string>& seen, const Use& use);
  void await_first_view(const Call& call, const Pointer& followed,
                        const std::optional<std::string>& seen, const Use& use);
  void open(const Pointer& followed);
  void send_instances(const Call& call, const Pointer& followed,
                      const std::optional<std::string>& seen);
  void send_copy(Followed& followed);

  Calls& calls_;
  std::map<std::string, Pointer> followed_;  // the followed services, by name and options
  // A service that could not be read, or null. While this is set, the cluster counts as
  // unreachable, so requests get Followed::inherited at once instead of waiting for a timeout.
  Pointer unreachable_;
};

}  // namespace conclave::pipe_bridge
