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
  std::size_t names = 50'000;  // the most resource names that one request may list
  std::size_t name_bytes = 1024;
  // If all subscriptions together use more memory than this, the stream that uses most is closed.
  std::size_t subscription_bytes = std::size_t{512} << 20;
  // The limit on the total size of responses in flight. Above it, large responses are queued.
  std::size_t unread_bytes = std::size_t{256} << 20;
  // How long a client may take to send its first request, or to read a response. While other
  // streams are queued, a client gets only a third of this time to read a large response.
  Duration timeout = std::chrono::seconds(30);
};

struct AdsCounts {
  std::size_t streams = 0;
  std::array<std::uint64_t, kTypes.size()> responses{};  // the responses sent, counted by Type
  std::array<std::uint64_t, kTypes.size()> rejections{};
  std::uint64_t ended = 0;  // the number of streams closed for a client's error or a limit
};

// Implements the aggregated discovery service (ADS) of xDS, in its state-of-the-world variant. It
// decides what to send on each stream, and when:
//
//   the request                        the response
//   is the first of its type           is sent, whatever the request's version and nonce
//   has new names                      includes those names, even if no such service exists
//   is an ACK or a NACK                is not sent until something changes
//   has an outdated nonce              is not sent, but later responses use the request's names
//   asks for all clusters              lists all services that have an instance
//   asks for all listeners             is empty, because our listeners are only for gRPC clients
//
// A stream has at most one response in flight, and no backlog. The next response is built from the
// view that is current then. So a slow client skips states, and costs no more than a fast one.
//
// When an endpoint leaves, Envoy gets two responses: the first marks the endpoint as unhealthy, and
// the second omits it. If the endpoint were only omitted, Envoy would keep using it while it passes
// the cluster's health checks. If it were marked as draining, Envoy would use it in panic mode.
// gRPC clients get only the second response. They also get no metadata, which could exceed their
// message size limit.
//
// If the store was wiped, it stays empty until the instances have registered again. So during the
// bridge's first ten seconds, a client that already has a configuration is not sent an empty
// assignment, or fewer clusters than it has.
//
// If this bridge cannot reach the store, another bridge may still have current data. So this bridge
// closes the streams of proxies every few seconds, which makes them try their next bridge. A proxy
// keeps any configuration that it has, which may be newer than this bridge's. A proxy without a
// configuration gets this bridge's. gRPC clients stay connected, because they switch bridges only
// when they lack a resource.
//
// The class is pure and not thread-safe.
class Ads {
 public:
  Ads(Instant now, std::shared_ptr<const DirectoryView> view, AdsLimits limits = {});

  // Switches to `view`. Endpoints are rebuilt only for changed services that have a subscriber.
  void show(std::shared_ptr<const DirectoryView> view);
  void set_cut_off(bool is_cut_off);
  // Call this about once a second.
  void on_timer(Instant now);
  std::vector<Lookup> take_lookups(Instant now) { return assignments_.take_lookups(now); }
  void on_lookup(Instant now, const std::string& host, const Result<std::string>& ip);

  // Opens a stream. `peer` names the client in warnings. The methods below ignore closed streams.
  void open(Instant now, StreamId id, std::string peer);
  void on_request(StreamId id, std::string_view bytes);
  // Returns the response to send now, if any. Call on_written() when it has been sent.
  std::optional<std::string> take_response(Instant now, StreamId id);
  void on_written(StreamId id);
  // Returns true if the stream's next response is queued because of AdsLimits::unread_bytes.
  bool is_waiting(StreamId id) const;
  void close(StreamId id);
  // Closes the stream because the caller found an error. The stream then appears in take_ended().
  void end(StreamId id, Error why);

  // Returns the streams on which to call take_response(). Call take_due() until it returns none.
  std::set<StreamId> take_due();
  // Returns the streams that the caller must terminate, each with its error: invalid_argument,
  // resource_exhausted, timed_out, or unavailable if the bridge cannot reach the store.
  std::vector<std::pair<StreamId, Error>> take_ended() { return std::exchange(ended_, {}); }
  // Returns the warnings to log, one line each. At most 100 are kept between two calls.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }
  AdsCounts counts() const;

 private:
  using Names = std::set<std::string>;
  struct Subscription {
    bool is_begun = false;
    bool has_named = false;  // true once a request had names; an empty list then means "none"
    bool wants_all = false;
    Names names{};
    Digest names_digest = 0;  // a hash of `names`, to recognize an ACK without sorting its names
    // The names from a request with an outdated nonce. They take effect before the next response.
    std::optional<std::vector<std::string>> deferred{};
    bool is_due = false;
    Names unsent{};  // the changed assignments or routes that have yet to be sent
    std::string nonce{};
    // The version that the proxy reported during a store outage, or empty. Responses repeat this
    // version and have no resources, so that the proxy keeps its configuration.
    std::string kept_version{};
    std::string rejection{};  // the last NACK's warning, kept so that it is logged only once
  };
  struct Stream {
    std::string peer{};
    std::string node{};
    std::string zone{};
    std::array<Subscription, kTypes.size()> subscriptions{};
    std::uint64_t responses = 0;
    bool is_grpc = false;  // true if the client is a gRPC library, not a proxy
    bool is_waiting = false;
    bool has_turn = false;
    bool has_asked = false;
    bool has_asked_unknown = false;
    Instant opened_at{};
    Instant waits_since{};         // when the stream was opened, or its last response was started
    std::size_t unread_bytes = 0;  // the size of the response in flight
    std::size_t memory_bytes = 0;  // the memory used by the subscriptions
    // Maps each service to the endpoints that the proxy has, or to null if they are unknown.
    std::map<std::string, Assignments::Endpoints> held{};
    // The assignments and the number of clusters that the client had before this bridge started.
    // Both fields are cleared ten seconds after the start.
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
  // Maps each service to the streams that subscribe to its endpoints.
  std::unordered_map<std::string, std::set<StreamId>> subscribers_;
  Clusters clusters_;
  std::size_t memory_bytes_ = 0;  // the memory used by all subscriptions
  std::size_t unread_bytes_ = 0;
  std::deque<StreamId> waiting_;  // the streams that await a large response, even closed ones
  AdsCounts counts_;

  std::set<StreamId> due_;
  std::vector<std::pair<StreamId, Error>> ended_;
  std::vector<std::string> warnings_;
};

}  // namespace conclave::xds
