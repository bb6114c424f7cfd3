#include "conclave/xds/ads.h"

#include <algorithm>
#include <iterator>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/utf8.h"
#include "conclave/xds/envoy.pb.h"

namespace conclave::xds {
namespace {

// Shorter than the 15 s after which a gRPC client considers a resource absent.
constexpr Duration kStartingTime = std::chrono::seconds(10);
// Within this time, a client that is up to date has repeated its request with the latest nonce.
constexpr Duration kAcknowledgingTime = std::chrono::seconds(2);
// How long a proxy stays connected during a store outage. A new proxy is configured by then.
constexpr Duration kCutOffStreamTime = std::chrono::seconds(2);
// Further assignments go into later responses, because gRPC clients accept at most 4 MiB.
constexpr std::size_t kResponseBytesEnough = std::size_t{1} << 20;
// Responses up to this size are never queued, so a large service does not delay small ones.
constexpr std::size_t kSmallResponseBytes = std::size_t{8} << 10;
// The memory overhead of one subscribed name in the sets and maps, excluding its characters.
constexpr std::size_t kBytesOfName = 256;
constexpr std::size_t kWarningsMax = 100;
constexpr std::size_t kWarningBytesMax = 2000;
constexpr std::size_t kNodeBytesMax = 256;

// Whether clients accept the name. One invalid name makes a client reject the whole response.
bool is_resource_name(const std::string& name) {
  return !name.empty() && !name.starts_with("xdstp:") && is_utf8(name) &&
         std::ranges::none_of(name, is_ascii_control);
}

bool is_sent_whole(Type type) {
  return type == Type::cluster || type == Type::listener;
}

Digest digest_of_names(const auto& names) {
  Digest sum = 0;
  for (const std::string& name : names) sum += digest_of(name);
  return sum;
}

// A version is the number of resources and a digest of them, so that all bridges agree on it.
std::string version_of(std::size_t count, Digest digest) {
  return std::to_string(count) + "-" + hex(digest);
}
// Returns the number of resources in a version string, or 0 if another kind of server made it.
std::size_t count_in(std::string_view version) {
  const std::size_t dash = version.find('-');
  return dash == version.npos ? 0 : parse_integer<std::size_t>(version.substr(0, dash)).value_or(0);
}

}  // namespace

Ads::Ads(Instant now, std::shared_ptr<const DirectoryView> view, AdsLimits limits)
    : limits_(limits),
      view_(std::make_shared<const DirectoryView>(DirectoryView(0, {}, {}))),
      starting_until_(now + kStartingTime) {
  show(std::move(view));
}

void Ads::show(std::shared_ptr<const DirectoryView> view) {
  const std::vector<std::string> changed = changed_services(*view_, *view);
  view_ = std::move(view);
  bool has_other_clusters = false;
  for (const std::string& name : changed) {
    if (!is_resource_name(name)) continue;
    const std::shared_ptr<const ServiceView> service = view_->service(name);
    const bool is_other = clusters_.show(name, *service);
    has_other_clusters = has_other_clusters || is_other;
    // Envoy uses a new or changed cluster only after it gets the assignment, even if unchanged.
    if (subscribers_.contains(name) && (assignments_.show(name, service) || is_other)) {
      send_again(name);
    }
  }
  for (std::string& line : clusters_.take_warnings()) warn(std::move(line));
  if (!has_other_clusters) return;
  for (auto& [id, stream] : streams_) {
    const bool has_clusters = stream.has_our_clusters();
    const bool has_routes = stream.of(Type::route).names.contains(kHostRoutes);
    if (has_clusters) stream.of(Type::cluster).is_due = true;
    if (has_routes) stream.of(Type::route).unsent.insert(kHostRoutes);
    if (has_clusters || has_routes) due_.insert(id);
  }
}

void Ads::send_again(const std::string& service) {
  for (const StreamId id : subscribers_.at(service)) {
    streams_.at(id).of(Type::assignment).unsent.insert(service);
    due_.insert(id);
  }
}

void Ads::on_lookup(Instant now, const std::string& host, const Result<std::string>& ip) {
  for (const std::string& service : assignments_.on_lookup(now, host, ip)) send_again(service);
  for (std::string& line : assignments_.take_warnings()) warn(std::move(line));
}

void Ads::set_cut_off(bool is_cut_off) {
  if (!std::exchange(is_cut_off_, is_cut_off) || is_cut_off) return;
  for (auto& [id, stream] : streams_) {
    for (Subscription& subscription : stream.subscriptions) subscription.kept_version.clear();
    due_.insert(id);
  }
}

void Ads::send_proxies_away(Instant now) {
  std::vector<StreamId> leaving;
  for (const auto& [id, stream] : streams_) {
    const bool is_served = stream.has_asked && stream.unread_bytes == 0 && !stream.is_waiting;
    if (!stream.is_grpc && is_served && now >= stream.opened_at + kCutOffStreamTime) {
      leaving.push_back(id);
    }
  }
  for (const StreamId id : leaving) {
    close(id);
    ended_.emplace_back(id, Error{Errc::unavailable, "this bridge cannot reach the cluster"});
  }
}

void Ads::on_timer(Instant now) {
  if (is_cut_off_) send_proxies_away(now);
  const bool has_started = starting_until_ && now >= *starting_until_;
  if (has_started) starting_until_.reset();
  std::vector<StreamId> late;
  for (auto& [id, stream] : streams_) {
    if (has_started) {
      stream.earlier_assignments.clear();
      stream.earlier_clusters = 0;
      due_.insert(id);
    }
    // Apply postponed subscriptions now: gRPC for Java sends no ACK after unsubscribing from a
    // type.
    for (const Type type : kTypes) {
      auto& deferred = stream.of(type).deferred;
      if (!deferred || now < stream.waits_since + kAcknowledgingTime) continue;
      subscribe(id, stream, type, std::move(*deferred));
      deferred.reset();
      due_.insert(id);
    }
    const bool waits = !stream.has_asked || stream.unread_bytes > 0;
    const bool blocks = !waiting_.empty() && stream.unread_bytes > kSmallResponseBytes;
    if (waits && now >= stream.waits_since + limits_.timeout / (blocks ? 3 : 1)) late.push_back(id);
  }
  for (const StreamId id : late) {
    end(id, {Errc::timed_out,
             streams_.at(id).has_asked ? "it does not read its responses" : "it sends no request"});
  }
}

void Ads::open(Instant now, StreamId id, std::string peer) {
  streams_.emplace(id, Stream{.peer = std::move(peer), .opened_at = now, .waits_since = now});
  if (streams_.size() <= limits_.streams) return;
  // Evict a stream that has sent no request, so that idle streams cannot lock out real clients.
  const auto idle = std::ranges::min_element(
      streams_, {}, [](const auto& one) { return std::pair(one.second.has_asked, one.first); });
  end(idle->first, {Errc::resource_exhausted,
                    formatted("the bridge serves at most {} streams", limits_.streams)});
}

void Ads::on_request(StreamId id, std::string_view bytes) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return;
  wire::DiscoveryRequest request;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return end(id, {Errc::invalid_argument, "its message is no DiscoveryRequest"});
  }
  if (Result<void> good = handle(id, found->second, request); !good) {
    return end(id, good.error());
  }
  count_memory(found->second);
  due_.insert(id);
  keep_within_memory();
}

Result<void> Ads::handle(StreamId id, Stream& stream, const wire::DiscoveryRequest& request) {
  const auto& names = request.resource_names();
  const std::string& nonce = request.response_nonce();
  const std::string& zone = request.node().locality().zone();
  stream.has_asked = true;
  // A client need send its node only in the first request.
  if (stream.node.empty()) stream.node = request.node().id().substr(0, kNodeBytesMax);
  if (request.node().user_agent_name().starts_with("gRPC")) stream.is_grpc = true;
  if (stream.responses == 0 && !zone.empty()) {
    stream.zone = zone.substr(0, limits_.name_bytes);
  }
  const auto is_long = [this](const std::string& name) { return name.size() > limits_.name_bytes; };
  if (std::cmp_greater(names.size(), limits_.names) ||
      std::any_of(names.begin(), names.end(), is_long)) {
    return Error{Errc::resource_exhausted,
                 formatted("a request may have {} names of {} bytes at most", limits_.names,
                           limits_.name_bytes)};
  }
  if (request.type_url().empty())
    return Error{Errc::invalid_argument, "its request has no type_url"};
  const std::optional<Type> type = type_of(request.type_url());
  if (!type) {
    // Keep the stream open, because it also carries the client's other resource types.
    if (!std::exchange(stream.has_asked_unknown, true)) {
      warn(stream, "asks for a type that the bridge does not serve: " + request.type_url());
    }
    return {};
  }
  Subscription& subscription = stream.of(*type);
  if (request.has_error_detail()) {
    ++counts_.rejections.at(static_cast<std::size_t>(*type));
    const std::string why = formatted("has rejected its {}s: {}", name_of(*type),
                                      request.error_detail().message().substr(0, kWarningBytesMax));
    if (std::exchange(subscription.rejection, why) != why) warn(stream, why);
  } else if (nonce == subscription.nonce) {
    subscription.rejection.clear();
  }
  const bool is_first = !subscription.is_begun;
  subscription.deferred.reset();
  if (!is_first && digest_of_names(names) == subscription.names_digest) return {};
  if (!is_first && !nonce.empty() && nonce != subscription.nonce) {
    subscription.deferred.emplace(names.begin(), names.end());
    return {};
  }
  subscribe(id, stream, *type, {names.begin(), names.end()});
  if (is_first && *type == Type::assignment && !request.version_info().empty() && !stream.is_grpc) {
    for (const std::string& name : subscription.names) stream.held[name] = nullptr;
  }
  if (is_first && is_cut_off_ && !stream.is_grpc) {
    subscription.kept_version = request.version_info().substr(0, kNodeBytesMax);
  }
  if (is_first && starting_until_ && count_in(request.version_info()) > 0) {
    if (*type == Type::assignment) stream.earlier_assignments = subscription.names;
    if (*type == Type::cluster) stream.earlier_clusters = count_in(request.version_info());
  }
  return {};
}

void Ads::subscribe(StreamId id, Stream& stream, Type type, std::vector<std::string> names) {
  Subscription& subscription = stream.of(type);
  const bool is_first = !std::exchange(subscription.is_begun, true);
  subscription.names_digest = digest_of_names(names);
  subscription.has_named = subscription.has_named || !names.empty();
  const bool wants_all =
      is_sent_whole(type) && (std::erase(names, "*") > 0 || !subscription.has_named);
  const bool is_widened = wants_all && !subscription.wants_all;
  subscription.wants_all = wants_all;
  subscription.is_due = subscription.is_due || is_first || is_widened;
  std::erase_if(names, std::not_fn(is_resource_name));
  const Names before = std::exchange(subscription.names, Names(names.begin(), names.end()));

  for (const std::string& name : before) {
    if (subscription.names.contains(name)) continue;
    subscription.unsent.erase(name);
    if (type != Type::assignment) continue;
    stream.held.erase(name);
    unsubscribe(id, name);
  }
  Subscription& assignments = stream.of(Type::assignment);
  for (const std::string& name : subscription.names) {
    if (before.contains(name)) continue;
    if (is_sent_whole(type)) {
      subscription.is_due = true;
    } else {
      subscription.unsent.insert(name);
    }
    if (type == Type::cluster && assignments.names.contains(name)) assignments.unsent.insert(name);
    if (type != Type::assignment) continue;
    subscribers_[name].insert(id);
    assignments_.show(name, view_->service(name));
  }
  if (type == Type::cluster && is_widened) assignments.unsent = assignments.names;
}

void Ads::unsubscribe(StreamId id, const std::string& service) {
  std::set<StreamId>& subscribers = subscribers_.at(service);
  subscribers.erase(id);
  if (!subscribers.empty()) return;
  assignments_.forget(service);
  subscribers_.erase(service);
}

std::set<StreamId> Ads::take_due() {
  // Wake one stream at a time, because its response's size decides whether the next response fits.
  while (due_.empty() && !waiting_.empty() && unread_bytes_ < limits_.unread_bytes) {
    if (const auto next = streams_.find(waiting_.front()); next != streams_.end()) {
      next->second.is_waiting = false;
      next->second.has_turn = true;
      due_.insert(next->first);
    }
    waiting_.pop_front();
  }
  return std::exchange(due_, {});
}

bool Ads::is_waiting(StreamId id) const {
  const auto found = streams_.find(id);
  return found != streams_.end() && found->second.is_waiting;
}

bool Ads::may_send(const Stream& stream, std::size_t bytes) const {
  return bytes <= kSmallResponseBytes || stream.has_turn ||
         (waiting_.empty() && unread_bytes_ < limits_.unread_bytes);
}

std::optional<std::string> Ads::take_response(Instant now, StreamId id) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return std::nullopt;
  Stream& stream = found->second;
  if (stream.unread_bytes > 0 || stream.is_waiting) return std::nullopt;
  std::optional<std::string> response;
  for (const Type type : kTypes) {
    Subscription& subscription = stream.of(type);
    if (!subscription.is_due && subscription.unsent.empty()) continue;
    // Apply postponed subscriptions now: a client that ACKs slowly may never send a current nonce.
    if (auto names = std::exchange(subscription.deferred, std::nullopt)) {
      subscribe(id, stream, type, std::move(*names));
    }
    // Envoy backs off for up to 30 s between streams that bring no response. A response without
    // assignments or routes changes nothing, but resets that backoff.
    const bool is_kept = !subscription.kept_version.empty();
    if (is_kept && (is_sent_whole(type) || stream.responses > 0)) continue;
    const auto body = is_kept               ? Body{}
                      : is_sent_whole(type) ? whole_body(stream, type)
                                            : partial_body(stream, type);
    if (stream.is_waiting) {
      waiting_.push_back(id);
      break;
    }
    if (!body) continue;
    subscription.is_due = false;
    subscription.nonce = std::to_string(++stream.responses);
    ++counts_.responses.at(static_cast<std::size_t>(type));
    const std::string version =
        is_kept ? subscription.kept_version : version_of(body->count, body->digest);
    response = encode_head(type, version, subscription.nonce) + body->resources;
    stream.unread_bytes = response->size();
    stream.waits_since = now;
    unread_bytes_ += stream.unread_bytes;
    break;
  }
  stream.has_turn = false;
  return response;
}

std::optional<Ads::Body> Ads::whole_body(Stream& stream, Type type) {
  const Subscription& subscription = stream.of(type);
  const bool has_all = type == Type::cluster && subscription.wants_all;
  if (has_all && clusters_.size() < stream.earlier_clusters) return std::nullopt;
  Body body;
  for (const std::string& name : subscription.names) {
    if (has_all && clusters_.has(name)) continue;
    body.resources += encode_resource(type, name);
    ++body.count;
    body.digest += digest_of(name);
  }
  const std::size_t bytes = body.resources.size() + (has_all ? clusters_.all().bytes.size() : 0);
  stream.is_waiting = !may_send(stream, bytes);
  if (stream.is_waiting) return std::nullopt;
  if (has_all) {
    stream.earlier_clusters = 0;
    body.resources += clusters_.all().bytes;
    body.count += clusters_.size();
    body.digest += clusters_.all().digest;
    // Resend all assignments, because the clusters may differ from those of an earlier stream.
    Subscription& assignments = stream.of(Type::assignment);
    if (subscription.nonce.empty()) assignments.unsent = assignments.names;
  }
  return body;
}

bool Ads::is_withheld(const Stream& stream, Type type, const std::string& name) const {
  if (type == Type::route) return name == kHostRoutes && clusters_.size() < stream.earlier_clusters;
  return assignments_.is_pending(name) ||
         (assignments_.endpoints(name)->empty() && stream.earlier_assignments.contains(name));
}

const Encoded* Ads::assignment_with_leaving(const Stream& stream, const std::string& service) {
  const auto held = stream.held.find(service);
  if (held == stream.held.end()) return nullptr;
  return assignments_.with_leaving(service, stream.zone, held->second, stream.has_our_clusters());
}

std::optional<Ads::Body> Ads::partial_body(Stream& stream, Type type) {
  Subscription& subscription = stream.of(type);
  Body body;
  auto name = subscription.unsent.begin();
  while (name != subscription.unsent.end() && body.resources.size() < kResponseBytesEnough) {
    if (is_withheld(stream, type, *name)) {
      ++name;
      continue;
    }
    const Encoded* leaving = type == Type::route ? nullptr : assignment_with_leaving(stream, *name);
    const Encoded* encoded = leaving;
    Encoded route;
    if (type == Type::assignment) {
      if (leaving == nullptr) {
        encoded =
            &assignments_.encoded(*name, stream.zone, !stream.is_grpc, stream.has_our_clusters());
      }
    } else if (*name == kHostRoutes && !stream.is_grpc) {
      encoded = &clusters_.host_routes();
    } else {
      route = Encoded::of(encode_resource(type, *name));
      encoded = &route;
    }
    if (!may_send(stream, body.resources.size() + encoded->bytes.size())) {
      stream.is_waiting = body.count == 0;
      break;
    }
    body.resources += encoded->bytes;
    body.digest += encoded->digest;
    ++body.count;
    if (type == Type::assignment) {
      stream.earlier_assignments.erase(*name);
      if (!stream.is_grpc) stream.held[*name] = assignments_.endpoints(*name);
    }
    name = leaving != nullptr ? std::next(name) : subscription.unsent.erase(name);
  }
  if (body.count == 0 && !(subscription.is_due && subscription.unsent.empty())) return std::nullopt;
  return body;
}

void Ads::on_written(StreamId id) {
  const auto found = streams_.find(id);
  if (found != streams_.end()) unread_bytes_ -= std::exchange(found->second.unread_bytes, 0);
}

void Ads::count_memory(Stream& stream) {
  std::size_t bytes = 0;
  const auto add = [&bytes](const auto& names) {
    // Count each name four times: it is also in `unsent`, subscribers_ and assignments_.
    for (const std::string& name : names) bytes += kBytesOfName + 4 * name.size();
  };
  for (const Subscription& subscription : stream.subscriptions) {
    add(subscription.names);
    if (subscription.deferred) add(*subscription.deferred);
  }
  memory_bytes_ += bytes;
  memory_bytes_ -= std::exchange(stream.memory_bytes, bytes);
}

void Ads::keep_within_memory() {
  while (memory_bytes_ > limits_.subscription_bytes) {
    const auto largest = std::ranges::max_element(
        streams_, {}, [](const auto& one) { return one.second.memory_bytes; });
    end(largest->first,
        {Errc::resource_exhausted, "the bridge is short of memory, and this stream takes most"});
  }
}

void Ads::close(StreamId id) {
  const auto found = streams_.find(id);
  if (found == streams_.end()) return;
  Stream& stream = found->second;
  for (const std::string& name : stream.of(Type::assignment).names) unsubscribe(id, name);
  memory_bytes_ -= stream.memory_bytes;
  unread_bytes_ -= stream.unread_bytes;
  due_.erase(id);
  streams_.erase(found);
}

void Ads::end(StreamId id, Error why) {
  if (!streams_.contains(id)) return;
  warn(streams_.at(id), "is disconnected: " + why.message);
  close(id);
  ++counts_.ended;
  ended_.emplace_back(id, std::move(why));
}

void Ads::warn(const Stream& stream, std::string_view what) {
  const std::string node = stream.node.empty() ? "" : "\"" + stream.node + "\" ";
  warn(formatted("the client {}at {} {}", node, stream.peer, what));
}

// Replaces control characters, so that a client cannot forge log lines or control a terminal.
void Ads::warn(std::string line) {
  if (warnings_.size() >= kWarningsMax) return;
  line = as_utf8(line.substr(0, kWarningBytesMax));
  std::ranges::replace_if(line, is_ascii_control, ' ');
  warnings_.push_back(std::move(line));
}

AdsCounts Ads::counts() const {
  AdsCounts counts = counts_;
  counts.streams = streams_.size();
  return counts;
}

}  // namespace conclave::xds
