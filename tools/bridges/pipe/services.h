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

// Finds instances. A service is followed from the first request for it on, so that later requests
// are answered from memory, also while the cluster is unreachable.
class Services {
 public:
  explicit Services(Calls& calls) : calls_(calls) {}

  // The operations `instances`, `pick`, `copy_service` and `close_service`. After an error the call
  // has yet to be answered.
  Result<void> instances(Call& call, Request& request);
  Result<void> pick(Call& call, Request& request);
  Result<void> copy(Call& call, Request& request);
  Result<void> close(Call& call, Request& request);
  // Call it regularly. It sends the copies that have changed, and looks for the end of an outage.
  void tick();
  // Ends the attempts to read a service, so that they do not delay the exit.
  void stop();

 private:
  struct Followed {
    DirectoryOptions options;
    std::optional<Directory> directory;
    std::shared_ptr<const ServiceView> inherited;  // from an earlier process
    bool is_opening = false;
    std::stop_source closed;
    std::vector<std::function<void(const Result<void>&)>> waiting;  // while it opens
    std::shared_ptr<const DirectoryView> view;                      // the last one that was sent
    std::string version = "inherited";                              // of that view
    std::string copy_name;
    std::shared_ptr<const ServiceView> copied;
    Instant next_copy_at;
    Balancer by_weight;
    Balancer by_key{{.policy = BalancePolicy::consistent_hash}};
  };
  using Pointer = std::shared_ptr<Followed>;
  using Use = std::function<void(const std::shared_ptr<const ServiceView>&)>;

  Pointer find_or_add(const DirectoryOptions& options);
  // Gives `use` the newest instances, or in an outage the inherited ones. With `seen`, an
  // unreachable cluster does not end the call.
  void with_service(const Call& call, const Pointer& followed,
                    const std::optional<std::string>& seen, const Use& use);
  void await_first_view(const Call& call, const Pointer& followed,
                        const std::optional<std::string>& seen, const Use& use);
  void open(const Pointer& followed);
  void send_instances(const Call& call, const Pointer& followed,
                      const std::optional<std::string>& seen);
  void send_copy(Followed& followed);

  Calls& calls_;
  std::map<std::string, Pointer> followed_;  // by service and options
  // A service that could not be read. Until an attempt succeeds, no request waits for a time-out
  // if it can be answered with inherited instances.
  Pointer unreachable_;
};

}  // namespace conclave::pipe_bridge
