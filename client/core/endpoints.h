#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/client/core/channel.h"

namespace conclave::client {

// The endpoints of a client. One is in use until it fails; then the next in the list is. The Dialer
// finds out which of them can be reached, and the EndpointProbe which is quickest.
//
// Threads: the executor's tasks.
class Endpoints {
 public:
  using Index = std::size_t;

  // Errors: invalid_argument if the list is empty or one is malformed.
  static Result<std::unique_ptr<Endpoints>> open(ChannelFactory& factory,
                                                 const std::vector<std::string>& names);

  Index current() const { return current_; }
  // The number of endpoints in the failover rotation: those from the client's options.
  std::size_t size() const { return rotation_; }
  Channel& channel(Index index) { return *entries_[index].channel; }
  const std::string& name(Index index) const { return entries_[index].name; }

  // Returns a channel with a connection of its own; null if the endpoint cannot be opened again.
  std::unique_ptr<Channel> open_spare(Index index);

  void use(Index index) { current_ = index; }

  // Goes on to the next endpoint if `index` is still the one in use.
  void failed(Index index);
  // Whether failed() was called for this endpoint since the last call of this function.
  bool take_failure(Index index) { return std::exchange(entries_[index].has_failed, false); }
  // Like failed(), for an endpoint that has taken a request and not answered it. It also makes the
  // streams leave that endpoint: a frozen process keeps its connections open, so they would notice
  // nothing.
  void stalled(Index index);
  // The listener is called for as long as `alive` exists. It must not add other listeners.
  void on_stalled(std::weak_ptr<bool> alive, std::function<void(Index)> listener);

  // The id of the cluster that answered last; 0: none has answered yet.
  std::uint64_t cluster_id() const { return cluster_id_; }
  void answered_by(std::uint64_t cluster_id) {
    if (cluster_id != 0) cluster_id_ = cluster_id;
  }

  // Returns the index of this endpoint. An endpoint that is not one of the client's is added, but
  // used only for calls that name it.
  Result<Index> find_or_open(const std::string& name);

 private:
  struct Entry {
    std::string name;
    std::unique_ptr<Channel> channel;
    bool has_failed = false;
  };

  explicit Endpoints(ChannelFactory& factory) : factory_(&factory) {}

  struct Listener {
    std::weak_ptr<bool> alive;
    std::function<void(Index)> call;
  };

  ChannelFactory* factory_;
  std::vector<Entry> entries_;
  std::vector<Listener> listeners_;
  std::size_t listeners_max_ = 16;  // expired listeners are pruned at this size
  std::size_t rotation_ = 0;
  Index current_ = 0;
  std::uint64_t cluster_id_ = 0;
};

}  // namespace conclave::client
