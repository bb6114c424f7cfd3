#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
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

  // The operations of the same names. After an error the call has yet to be answered.
  Result<void> instances(Call& call, Request& request);
  Result<void> pick(Call& call, Request& request);

 private:
  struct Followed {
    std::optional<Directory> directory;
    std::vector<std::function<void(const Result<void>&)>> waiting;  // while it opens
    std::shared_ptr<const DirectoryView> view;                      // the last one that was sent
    std::string version;                                            // of that view
    Balancer by_weight;
    Balancer by_key{{.policy = BalancePolicy::consistent_hash}};
  };
  using Use = std::function<void(Followed&)>;

  // `waits`: an unreachable cluster does not end the call.
  void with_directory(const Call& call, const DirectoryOptions& options, bool waits, Use use);
  void open(Followed& followed, DirectoryOptions options);
  void send_instances(const Call& call, Followed& followed, const std::optional<std::string>& seen);

  Calls& calls_;
  std::map<std::string, Followed> followed_;  // by service, selector and `keep_for`
};

}  // namespace conclave::pipe_bridge
