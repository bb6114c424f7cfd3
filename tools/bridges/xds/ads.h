#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"
#include "conclave/xds/assignments.h"
#include "conclave/xds/clusters.h"
#include "conclave/xds/messages.h"

namespace conclave::xds {

namespace wire {
class DiscoveryRequest;
}

using StreamId = std::uint64_t;

struct AdsLimits {
  std::size_t streams = 20'000;
  std::size_t names = 50'000;  // in one request
  std::size_t name_bytes = 1024;
  // For the subscriptions of all streams. Beyond it, the stream with the largest is ended.
  std::size_t subscription_bytes = std::size_t{512} << 20;
  // For the responses that are under way. Beyond it, large responses wait for their turn.
  std::size_t unread_bytes = std::size_t{256} << 20;
  // For a stream's first request, and for the client to take a response. While others wait for
  // their turn, a client has only a third of it to take a large response.
  Duration timeout = std::chrono::seconds(30);
};

struct AdsCounts {
  std::size_t streams = 0;
  std::array<std::uint64_t, kTypes.size()> responses{};  // by Type
  std::array<std::uint64_t, kTypes.size()> rejections{};
  std::uint64_t ended = 0;  // for a fault of the client, or a limit
};

// The aggregated discovery service, state of the world: what each stream is sent, and when.
//
//   the request                                  the response
//   is the first of its type                     comes, whatever its version and nonce
//   has new names                                has them, also if no such service exists
//   acknowledges or rejects                      none, until something changes
//   has an outdated nonce                        none; its names count from the next response on
//   asks for all clusters                        all services that have an instance
//   asks for all listeners                       has none: ours are for gRPC's clients
//
// Nothing is queued for a stream. It has one response under way, and the next is made from the view
// of that moment; so a slow client skips states, and costs no more than a quick one.
//
// If a cluster has health checks, Envoy keeps using an endpoint that is merely left out, for as
// long as the endpoint passes them. Envoy also keeps one that is marked as draining, and uses it in
// panic mode. But Envoy drops an endpoint that was marked as unhealthy before it was left out. So
// Envoy gets two responses in a row when an endpoint leaves. gRPC's clients get only the second.
// They get no metadata either, which could exceed their limit for the size of a message.
//
// A bridge that starts beside a wiped store finds it empty until the instances have announced
// themselves again. So for its first ten seconds it sends a client that comes with an earlier
// version neither an empty assignment nor fewer clusters than it has.
//
// A bridge that is cut off from the store does not know whether the others are, too. It ends the
// streams of proxies every few seconds, so that they try their next bridge. A proxy that comes with
// a configuration keeps it, because it may be newer than the bridge's. One that has none gets the
// bridge's. gRPC's clients stay, because they turn to another bridge only if they lack something.
//
// Pure. Not thread-safe.
class Ads {
 public:
  Ads(Instant now, std::shared_ptr<const DirectoryView> view, AdsLimits limits = {});

  // Costs nothing for services that have not changed, and little for those that nobody follows.
  void show(std::shared_ptr<const DirectoryView> view);
  void set_cut_off(bool is_cut_off);
  // To be called about once a second.
  void on_timer(Instant now);
  // See Assignments.
  std::vector<Lookup> take_lookups(Instant now) { return assignments_.take_lookups(now); }
  void on_lookup(Instant now, const std::string& host, const Result<std::string>& ip);

  // `peer` names the client in warnings. The functions below ignore a stream that is closed or
  // ended.
  void open(Instant now, StreamId id, std::string peer);
  void on_request(StreamId id, std::string_view bytes);
  // The response to send now, if there is one; none follows before on_written().
  std::optional<std::string> take_response(Instant now, StreamId id);
  void on_written(StreamId id);
  // Whether the stream has a response that waits for its turn.
  bool is_waiting(StreamId id) const;
  void close(StreamId id);
  // For a fault that only the caller can see.
  void end(StreamId id, Error why);

  // The streams for which take_response() may have something new. Call take_response() for each,
  // and then this again, until it returns none.
  std::set<StreamId> take_due();
  // The streams that have to be ended. Errors: invalid_argument, resource_exhausted, timed_out;
  // unavailable: the bridge is cut off.
  std::vector<std::pair<StreamId, Error>> take_ended() { return std::exchange(ended_, {}); }
  // For the operator: one line each, and at most a hundred between two calls.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }
  AdsCounts counts() const;

 private:
  using Names = std::set<std::string>;
  struct Subscription {
    bool is_begun = false;
    bool has_named = false;  // from then on, no names mean none instead of all
    bool wants_all = false;
    Names names{};
    Digest names_digest = 0;  // tells an acknowledgement from a change without sorting its names
    std::optional<std::vector<std::string>> deferred{};  // those of a request with an old nonce
    bool is_due = false;
    Names unsent{};  // of assignments and routes, whose responses have only what has changed
    std::string nonce{};
    std::string kept_version{};  // of what the client keeps while the bridge is cut off
    std::string rejection{};     // the last one that was logged
  };
  struct Stream {
    std::string peer{};
    std::string node{};
    std::string zone{};
    std::array<Subscription, kTypes.size()> subscriptions{};
    std::uint64_t responses = 0;
    bool is_grpc = false;  // the client is a gRPC library, not a proxy
    bool is_waiting = false;
    bool has_turn = false;
    bool has_asked = false;
    bool has_asked_unknown = false;
    Instant opened_at{};
    Instant waits_since{};         // for the first request, or for the end of a write
    std::size_t unread_bytes = 0;  // of the response under way
    std::size_t memory_bytes = 0;  // of the subscriptions
    // The endpoints that a proxy has, by service. Null: it has them from an earlier stream.
    std::map<std::string, Assignments::Endpoints> held{};
    // What the client had before this bridge started; empty once the first seconds are over.
    Names earlier_assignments{};
    std::size_t earlier_clusters = 0;

    Subscription& of(Type type) { return subscriptions.at(static_cast<std::size_t>(type)); }
    bool has_our_clusters() const {
      return subscriptions.at(static_cast<std::size_t>(Type::cluster)).wants_all;
    }
  };
  struct Body {
    std::string resources{};
    std::size_t count = 0;
    Digest digest = 0;
  };

  Result<void> handle(StreamId id, Stream& stream, const wire::DiscoveryRequest& request);
  void subscribe(StreamId id, Stream& stream, Type type, std::vector<std::string> names);
  void unsubscribe(StreamId id, const std::string& service);
  void send_again(const std::string& service);
  bool may_send(const Stream& stream, std::size_t bytes) const;
  void count_memory(Stream& stream);
  void keep_within_memory();
  void send_proxies_away(Instant now);
  std::optional<Body> whole_body(Stream& stream, Type type);
  std::optional<Body> partial_body(Stream& stream, Type type);
  const Encoded* assignment_with_leaving(const Stream& stream, const std::string& service);
  bool is_withheld(const Stream& stream, Type type, const std::string& name) const;
  void warn(const Stream& stream, std::string_view what);
  void warn(std::string line);

  AdsLimits limits_;
  std::shared_ptr<const DirectoryView> view_;
  std::optional<Instant> starting_until_;
  bool is_cut_off_ = false;
  Assignments assignments_;
  std::unordered_map<StreamId, Stream> streams_;
  std::unordered_map<std::string, std::set<StreamId>> subscribers_;  // of each assignment
  Clusters clusters_;
  std::size_t memory_bytes_ = 0;  // of all subscriptions
  std::size_t unread_bytes_ = 0;
  std::deque<StreamId> waiting_;  // for their turn; some may be closed
  AdsCounts counts_;

  std::set<StreamId> due_;
  std::vector<std::pair<StreamId, Error>> ended_;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::xds
