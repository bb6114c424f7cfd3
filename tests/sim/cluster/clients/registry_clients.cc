#include "tests/sim/cluster/clients/registry_clients.h"

#include <map>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/registry/entries.h"

#include "tests/support/registry_lines.h"

namespace conclave::sim {

using namespace std::chrono_literals;

namespace {

std::map<std::string, KeyValue> registry_at(Cluster& cluster, std::int64_t revision) {
  const std::string prefix = registry::registry_prefix();
  std::map<std::string, KeyValue> keys;
  for (const mvccpb::KeyValue* kv : cluster.ledger().range(prefix, prefix_end(prefix), revision)) {
    keys[kv->key()] = {.key = kv->key(), .value = kv->value()};
  }
  return keys;
}

}  // namespace

void ServingProcess::act() {
  World& world = cluster_.world();
  if (!registry_) {
    registry_ = std::make_shared<registry::RegistryCore>(*store_, config_, OtherForms{},
                                                         world.random().next());
    registry_->start();
    registration_ = registry_->make_registration(
        {.service = "web", .id = host_, .address = host_ + ":80"}, world.random().next());
    registry_->announce(registration_);
  } else {
    Instance instance = registration_->instance();
    instance.status = static_cast<InstanceStatus>(world.random().below(4));
    static_cast<void>(registration_->change(std::move(instance)));
  }
  act_later(50ms, 1500ms);
}

void ServingProcess::finish() {
  if (!registry_) return;
  registration_->withdraw();
  executor_.run_at(executor_.now() + 300ms,
                   [this] { registry_->close([](const Result<void>&) {}); });
}

void DirectoryProcess::act() {
  if (!directory_) {
    registry::DirectoryConfig config;
    config.keep.keep_for = 3s;
    directory_ = std::make_shared<registry::DirectoryCore>(*store_, config);
    directory_->start();
  }
  if (const auto view = directory_->view(); view != seen_) {
    ++view_count_;
    if (seen_ && view->revision() < seen_->revision()) {
      cluster_.trace().violation("a directory has gone back to revision ", view->revision());
    }
    check(*view, view->revision());
    seen_ = view;
  }
  act_later(1ms, 200ms);
}

void DirectoryProcess::check(const DirectoryView& view, std::int64_t revision) const {
  if (instance_lines(view) == instance_lines(registry_at(cluster_, revision))) return;
  cluster_.trace().violation("a directory's view of revision ", view.revision(),
                             " is not the registry at revision ", revision);
}

void DirectoryProcess::check_complete() const {
  if (seen_) check(*seen_, cluster_.ledger().revision());
}

void RegistryClients::start() {
  for (const char* host : {"host-1", "host-2"}) {
    servers_.add([this, host] { return std::make_unique<ServingProcess>(cluster_, host); });
  }
  observers_.add([this] {
    auto process = std::make_unique<DirectoryProcess>(cluster_);
    directories_.push_back(process.get());
    return process;
  });
  servers_.begin_strikes();
  observers_.begin_strikes();
}

void RegistryClients::heal() {
  servers_.heal();
  observers_.heal();
}

void RegistryClients::stop() {
  servers_.stop();
  cluster_.world().after(2s, [this] { servers_.crash(); });
}

void RegistryClients::check_end() const {
  for (const auto& [key, kv] : registry_at(cluster_, cluster_.ledger().revision())) {
    // The presence record of a crashed process is meant to stay.
    if (!registry::parse_presence_key(key)) cluster_.trace().violation(key, " was left behind");
  }
  for (DirectoryProcess* directory : directories_) {
    if (!directory->executor().crashed()) directory->check_complete();
  }
}

std::uint64_t RegistryClients::view_count() const {
  std::uint64_t count = 0;
  for (const DirectoryProcess* directory : directories_) count += directory->view_count();
  return count;
}

}  // namespace conclave::sim
