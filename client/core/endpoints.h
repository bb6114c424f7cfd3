#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/client/core/channel.h"

namespace conclave::client {

// The endpoints of a client. The client uses one endpoint until it fails, and then the next in the
// "rotation": the given (configured) endpoints, followed by those learned from the member list. The
// Dialer finds reachable endpoints, and the EndpointProbe the fastest. An endpoint that leaves the
// rotation keeps its index and its channel, so that its open calls can finish.
//
// Threads: the executor's tasks.
class Endpoints {
 public:
  using Index = std::size_t;

  // Errors: invalid_argument if the list is empty or one is malformed.
  static Result<std::unique_ptr<Endpoints>> open(ChannelFactory& factory,
                                                 const std::vector<std::string>& names);

  Index current() const { return current_; }
  const std::vector<Index>& rotation() const { return rotation_; }
  const std::vector<Index>& given() const { return given_; }
  bool is_in_rotation(Index index) const;
  bool is_learned(Index index) const { return entries_[index].is_learned; }
  // The number of endpoints that failed() cycles through. A learned endpoint counts only if the
  // last dial has reached it. Otherwise it is "unproven", and only the Dialer tries it.
  std::size_t size() const { return size_; }
  bool is_unproven(Index index) const { return entries_[index].is_unproven; }
  void note_dial(Index index, bool has_connected);
  // One more than the highest index.
  std::size_t index_end() const { return entries_.size(); }
  Channel& channel(Index index) { return *entries_[index].channel; }
  const std::string& name(Index index) const { return entries_[index].name; }
  std::vector<std::string> names(const std::vector<Index>& indexes) const;

  // Returns a channel with a connection of its own; null if the endpoint cannot be opened.
  std::unique_ptr<Channel> open_spare(const std::string& name);

  // Both return true if anything has changed; then call Dialer::endpoints_changed(). If the current
  // endpoint was removed, the first endpoint replaces it. set_given() drops the learned endpoints
  // when the list changes. It fails as open() does, and then leaves the rotation unchanged.
  Result<bool> set_given(const std::vector<std::string>& names);
  bool set_learned(const std::vector<std::string>& names,
                   const std::function<std::unique_ptr<Channel>(const std::string& name)>& open);

  void use(Index index) { current_ = index; }

  // Goes on to the next endpoint if `index` is still the one in use. Learned endpoints have
  // their turn only after all given ones.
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
    moves_in_a_row_ = 0;
  }

  // Returns the index of this endpoint. An endpoint that was never given is added, but
  // used only for calls that name it.
  Result<Index> find_or_open(const std::string& name);

 private:
  struct Entry {
    std::string name;
    std::unique_ptr<Channel> channel;
    bool is_learned = false;
    bool has_failed = false;
    bool is_unproven = is_learned;
  };

  explicit Endpoints(ChannelFactory& factory) : factory_(&factory) {}
  Index find(std::string_view name, bool is_learned) const;  // index_end(): there is none
  void set_rotation(std::vector<Index> rotation);
  void count_proven();

  struct Listener {
    std::weak_ptr<bool> alive;
    std::function<void(Index)> call;
  };

  ChannelFactory* factory_;
  std::vector<Entry> entries_;
  std::vector<Listener> listeners_;
  std::size_t listeners_max_ = 16;  // expired listeners are pruned at this size
  std::vector<Index> given_;
  std::vector<Index> rotation_;
  std::size_t size_ = 0;
  Index current_ = 0;
  std::size_t moves_in_a_row_ = 0;  // since the last answer
  std::uint64_t cluster_id_ = 0;
};

}  // namespace conclave::client
