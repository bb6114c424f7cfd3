#include "tests/sim/cluster/clients/semaphore_clients.h"

#include <utility>
#include <vector>

#include "conclave/base/bytes.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

constexpr const char* kName = "upgrades";

Event event_of(const mvccpb::Event& event) {
  const mvccpb::KeyValue& kv = event.kv();
  return {.type = event.type() == mvccpb::Event::PUT ? Event::Type::put : Event::Type::erase,
          .kv = {.key = kv.key(),
                 .value = kv.value(),
                 .create_revision = kv.create_revision(),
                 .mod_revision = kv.mod_revision(),
                 .version = kv.version(),
                 .lease = kv.lease()},
          .prev_kv = {}};
}

}  // namespace

void PermitProcess::act_again() {
  permit_.reset();
  act_later(0ms, 1500ms);
}

void PermitProcess::act() {
  if (!has_session()) return act_again();
  if (cluster_.world().chance(1, 12)) return set_limit();
  contend();
}

void PermitProcess::set_limit() {
  World& world = cluster_.world();
  semaphore::StoredLimit stored;
  stored.limit.total.value = 1 + static_cast<std::int64_t>(world.random().below(3));
  if (world.chance(1, 2)) stored.limit.zone = Share{1};
  store_->put({.key = checker_.keys().limit, .value = stored.encode()}, executor_.now() + 2s,
              [this](const Result<PutResult>&) { act_again(); });
}

void PermitProcess::contend() {
  World& world = cluster_.world();
  semaphore::PermitConfig config;
  config.demand.name = kName;
  config.demand.info.host = host_;
  config.demand.zone = "rack-" + host_.substr(host_.size() - 1);
  if (world.chance(1, 2)) {
    config.demand.id = host_;
    config.demand.durable = true;
  }
  if (world.chance(1, 3)) config.deadline = executor_.now() + world.between(10ms, 5s);
  terms_ = config.terms;
  permit_ = semaphore::make_permit(session_, std::move(config));
  permit_->start(
      [this](const Result<void>& result) {
        if (!result) return act_again();
        cluster_.trace().note(permit_->key(), " is let in");
        checker_.granted(permit_, terms_->own.slot, executor_);
        const Duration think =
            cluster_.world().between(0ms, cluster_.world().chance(1, 20) ? 3s : 300ms);
        executor_.run_at(executor_.now() + think, [this] { release(); });
      },
      nullptr);
}

void PermitProcess::release() {
  permit_->release(executor_.now() + 2s, [this, permit = permit_](const Result<void>& result) {
    checker_.released(*permit, result);
    act_again();
  });
}

SemaphoreClients::SemaphoreClients(Cluster& cluster)
    : cluster_(cluster),
      checker_(
          kName, [&cluster] { return cluster.world().now(); },
          [&cluster](const std::string& what) { cluster.trace().violation(what); }),
      processes_(cluster) {}

void SemaphoreClients::start() {
  cluster_.ledger().on_change.emplace_back([this] { changed(); });
  for (const char* host : {"host-1", "host-2", "host-3"}) {
    processes_.add(
        [this, host] { return std::make_unique<PermitProcess>(cluster_, checker_, host); });
  }
  processes_.begin_strikes();
}

void SemaphoreClients::changed() {
  const auto& history = cluster_.ledger().events();
  for (auto at = history.upper_bound(seen_); at != history.end(); ++at) {
    std::vector<Event> events;
    for (const mvccpb::Event& event : at->second->events) {
      if (event.kv().key().starts_with(checker_.keys().root)) events.push_back(event_of(event));
    }
    if (!events.empty()) checker_.changed(events);
    seen_ = at->first;
  }
  if (!cluster_.plan().has(Fault::clock_jump)) checker_.check_held();
}

void SemaphoreClients::stop() {
  processes_.stop();
  cluster_.world().after(2s, [this] { processes_.crash(); });
}

void SemaphoreClients::check_end() {
  const std::string& root = checker_.keys().root;
  for (const mvccpb::KeyValue* kv :
       cluster_.ledger().range(root, prefix_end(root), cluster_.ledger().revision())) {
    if (kv->lease() != 0) cluster_.trace().violation(kv->key(), " was left behind");
  }
}

}  // namespace conclave::sim
