#include "conclave/catalog/bridge.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "conclave/catalog/agent/front.h"
#include "conclave/catalog/agent/routes.h"
#include "conclave/catalog/catalog.h"
#include "conclave/http/directory_source.h"
#include "conclave/http/refusal_log.h"
#include "conclave/registry/following/directory_copy.h"

namespace conclave::catalog {
namespace {

constexpr Duration kCutOffWait = std::chrono::seconds(2);

// Serves a Catalog over HTTP, and holds each blocking query until its response changes.
//
// While the cluster is unreachable, queries block only briefly, and each response closes its
// connection. A client with several bridges behind one address then reconnects to another bridge.
//
// Call all methods on the server's thread. Stop the server before destroying the Bridge.
class Bridge {
 public:
  Bridge(CatalogOptions options, const http::OperatorLog& log)
      : catalog_(std::move(options)), refusals_(log.warn) {}

  // Responds with 503 until the first view arrives. Gateways then keep their current instances.
  void handle(const http::Request& request, const http::Reply& reply) {
    Result<Query, http::Response> query = read_query(request, catalog_.options().datacenter);
    if (!query) {
      refusals_.add(BootClock::now(), request, query.error());
      return reply.send(std::move(query).error());
    }
    // Spring's health page lists the services. Wait, as the cache file loads within a second.
    const bool awaits_view = !catalog_.has_view() && query->route == Route::services;
    if (awaits_view) query->wait = kCutOffWait;
    if (!awaits_view && (!catalog_.has_view() || !catalog_.is_current(*query)))
      return answer(*query, reply);
    const Key key{query->service, ++last_waiter_};
    reply.on_gone([this, key] { waiters_.erase(key); });
    reply.after(is_cut_off_ ? std::min(query->wait, kCutOffWait) : query->wait, [this, key] {
      if (const auto due = waiters_.extract(key)) answer(due.mapped().query, due.mapped().reply);
    });
    // Wake on any later change, even if the client has a higher index from another bridge.
    query->index = catalog_.index_of(*query);
    waiters_.emplace(key, Waiter{*std::move(query), reply});
  }

  // Updates the view, which may be unchanged, and the outage status. Wakes the affected queries.
  void show(std::shared_ptr<const DirectoryView> view, const DirectoryStatus& status) {
    outage_ = status.problem || !status.live ? std::optional(status.age) : std::nullopt;
    const bool is_first = !catalog_.has_view();
    const std::vector<std::string> changed = catalog_.show(std::move(view));
    for (const std::string& service : changed) wake(service);
    if (is_first || !changed.empty()) wake(std::nullopt);
    if (std::exchange(is_cut_off_, is_cut_off(status)) || !is_cut_off_) return;
    for (const auto& [key, one] : std::exchange(waiters_, {})) answer(one.query, one.reply);
  }

 private:
  struct Waiter {
    Query query;
    http::Reply reply;
  };
  // A waiter's service (nullopt for all services) and sequence number. With this key, a change
  // finds its waiters without visiting those of other services.
  using Key = std::pair<std::optional<std::string>, std::uint64_t>;

  void wake(const std::optional<std::string>& service) {
    std::vector<Waiter> due;
    auto each = waiters_.lower_bound({service, 0});
    while (each != waiters_.end() && each->first.first == service) {
      if (catalog_.is_current(each->second.query)) {
        ++each;
      } else {
        due.push_back(std::move(each->second));
        each = waiters_.erase(each);
      }
    }
    // Sort equal queries together, because the catalog caches only its last few bodies.
    std::ranges::stable_sort(due, {}, [](const Waiter& one) {
      const Query& query = one.query;
      return std::tie(query.route, query.state, query.selector.zone, query.selector.tags);
    });
    for (const Waiter& one : due) answer(one.query, one.reply);
  }

  void answer(const Query& query, const http::Reply& reply) {
    if (!catalog_.has_view()) {
      return reply.send(http::text_response(503, "the registry has not been read yet"));
    }
    http::Response response = catalog_.answer(query);
    response.closes_connection = is_cut_off_;
    reply.send(
        std::move(response)
            .with_header("X-Consul-KnownLeader", outage_ ? "false" : "true")
            .with_header("X-Consul-LastContact", std::to_string(outage_ ? outage_->count() : 0)));
  }

  Catalog catalog_;
  http::RefusalLog refusals_;
  std::map<Key, Waiter> waiters_;
  std::uint64_t last_waiter_ = 0;
  bool is_cut_off_ = false;
  std::optional<std::chrono::milliseconds> outage_;  // for how long the store has not answered
};

// Deletes the agent's cache file if it is unreadable, because a Directory would not overwrite it.
void discard_damaged_copy(const ServeOptions& options, std::string_view key_namespace) {
  if (!options.agent || options.directory.copy != options.agent->directory / "registry") return;
  const std::filesystem::path path = registry::copy_path(options.directory.copy, key_namespace);
  const auto copy = registry::read_copy(path);
  if (copy || copy.error().code == Errc::not_found) return;
  options.log.warn(copy.error().message + "; it is made anew");
  std::error_code ignored;
  std::filesystem::remove(path, ignored);
}

// Refuses an untrusted client on another host, unless the client sends the agent's token.
std::optional<http::Response> refusal_of(const ServeOptions& options,
                                         const http::Request& request) {
  if (!http::is_stranger(options.listener, request.peer_ip)) return std::nullopt;
  if (options.agent && !options.agent->token.empty()) {
    return refuse_stranger(request, options.agent->token);
  }
  return http::text_response(403, http::kStrangerRefusal);
}

}  // namespace

Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop) {
  Bridge bridge(options.catalog, options.log);
  std::unique_ptr<AgentDriver> agent;
  std::optional<AgentFront> front;
  http::RefusalLog refusals(options.log.warn);
  http::DirectorySource source(options.log, [&agent](MetricsText& text) {
    if (agent) agent->add_metrics(text);
  });
  const auto bound = http::Server::bind(options.listener);
  if (!bound) return bound.error();
  http::Server& server = **bound;
  // Stop the server first: its handlers use the objects above, and the agent's tasks use it.
  const std::shared_ptr<void> stopper(nullptr, [&](void*) {
    server.stop();
    agent.reset();
  });
  if (options.agent) {
    auto running = AgentDriver::start(store, *options.agent, options.log);
    if (!running) return running.error();
    agent = *std::move(running);
    front.emplace(*agent, server, *options.agent, options.log);
    discard_damaged_copy(options, store.key_namespace());
  }
  const auto handle = [&](const http::Request& request, const http::Reply& reply) {
    if (std::optional<http::Response> refusal = refusal_of(options, request)) {
      refusals.add(BootClock::now(), request, *refusal);
      return reply.send(*std::move(refusal));
    }
    if (!front || !front->handle(request, reply)) bridge.handle(request, reply);
  };
  const Result<void> started =
      server.start(http::with_monitoring(server, source.monitor(), handle));
  if (!started) return started.error();
  if (Result<void> good = source.open(store, options.directory, stop); !good) return good;
  const Directory& directory = source.directory();
  std::shared_ptr<const DirectoryView> view = directory.view();
  const auto show = [&] {
    server.post([&bridge, &front, view, status = directory.status()] {
      bridge.show(view, status);
      if (front) front->show(view, is_cut_off(status));
    });
  };
  show();
  source.set_ready();
  options.log.inform("serves the catalog on " + server.url().text());
  for (; !stop.stop_requested(); show()) {
    // Wake every second even without a change, because responses report the outage's duration.
    auto next = directory.next(view, stop, BootClock::now() + std::chrono::seconds(1));
    if (next) view = *std::move(next);
  }
  return {};
}

}  // namespace conclave::catalog
