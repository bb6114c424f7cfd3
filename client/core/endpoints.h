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

// The endpoints of a client. One is in use until it fails; then the next in the list is. The Dialer
// finds out which of them can be reached, and the EndpointProbe which is quickest. The list, called
// the rotation, has the given endpoints and then the learned ones. An endpoint that leaves it keeps
// its index and its channel, so that its calls can end.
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
  // The number of endpoints that the client counts on, and failed() goes through. A learned one
  // counts only if the last attempt to connect has reached it. Only the Dialer tries the others.
  std::size_t size() const { return size_; }
  bool is_unproven(Index index) const { return entries_[index].is_unproven; }
  void note_dial(Index index, bool has_connected);
  // Above every index.
  std::size_t index_end() const { return entries_.size(); }
  Channel& channel(Index index) { return *entries_[index].channel; }
  const std::string& name(Index index) const { return entries_[index].name; }
  std::vector<std::string> names(const std::vector<Index>& indexes) const;

  // Returns a channel with a connection of its own; null if the endpoint cannot be opened.
  std::unique_ptr<Channel> open_spare(const std::string& name);

  // These two return whether anything has changed; then call Dialer::endpoints_changed(). If the
  // endpoint in use has left, the first one takes its place. New given endpoints drop the learned
  // ones. Errors: as for open(), and nothing has changed.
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
