#include "tests/sim/recipes/registry_checker.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "conclave/registry/entries.h"
#include "conclave/session/fields.h"

#include "tests/support/registry_lines.h"

namespace conclave::sim {
namespace {

using registry::Announcer;
using registry::announcer_of;
using registry::EntryName;
using registry::parse_key;

bool is_instance(const std::string& key) {
  const auto name = parse_key(key);
  return name && name->kind == EntryName::Kind::instance;
}

}  // namespace

RegistryChecker::RegistryChecker(Simulation& simulation)
    : server_(simulation.server), simulation_(simulation), histories_(1) {
  histories_.back()[0] = {};
}

void RegistryChecker::trace(const std::string& what) const {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): there is one thread
  static const bool wanted = std::getenv("CONCLAVE_SIM_TRACE") != nullptr;
  if (!wanted) return;
  const Duration at = server_.world().now().time_since_epoch() - std::chrono::hours(1);
  std::fprintf(stderr, "%10ld us %s\n", static_cast<long>(at.count() / 1000), what.c_str());
}

void RegistryChecker::trace_view(const Shown& shown, const DirectoryView& view) const {
  std::string text = "view " + std::to_string(view.revision()) + " of " +
                     (shown.service.empty() ? "all" : shown.service);
  text += shown.view ? " after " + std::to_string(shown.view->revision()) + ":" : ", the first:";
  for (const auto& [name, service] : view.services()) {
    for (const InstancePointer& known : service->instances()) {
      text += " [" + instance_line(known->instance) + (known->missing ? " missing]" : "]");
    }
  }
  trace(text);
}

void RegistryChecker::changed(const std::vector<Event>& events) {
  for (const Event& event : events) {
    trace("revision " + std::to_string(event.kv.mod_revision) + " " + event.kv.key + " " +
          (event.type == Event::Type::put ? event.kv.value : "erased"));
    changed_at_[event.kv.key.substr(0, event.kv.key.rfind('/') + 1)] = {histories_.size() - 1,
                                                                        event.kv.mod_revision};
    const auto found = keys_.find(event.kv.key);
    const KeyValue* before = found == keys_.end() ? nullptr : &found->second;
    if (is_instance(event.kv.key)) {
      if (event.type == Event::Type::put) {
        check_put(event, before);
        const Instance instance =
            registry::decode_instance(*parse_key(event.kv.key), event.kv).value();
        Address& address = addresses_[instance.address];
        address.instances.insert(event.kv.key);
        address.lowest_revision = std::min(address.lowest_revision, event.kv.mod_revision);
        if (instance.status == InstanceStatus::up) {
          address.last_up = {histories_.size() - 1, event.kv.mod_revision};
        }
      } else if (before != nullptr) {
        check_erase(*before);
        left_.emplace(announcer_of(*before).nonce, before->lease);
      }
    }
    if (event.type == Event::Type::put) {
      keys_[event.kv.key] = event.kv;
    } else {
      keys_.erase(event.kv.key);
    }
  }
  histories_.back()[server_.store().revision()] = keys_;
}

void RegistryChecker::restored() {
  simulation_.count("restored");
  former_revision_ = std::max(former_revision_, histories_.back().rbegin()->first);
  keys_ = server_.store().keys();
  histories_.push_back({{0, keys_}});
}

void RegistryChecker::check_put(const Event& event, const KeyValue* before) {
  if (before == nullptr) {
    simulation_.count("announced");
    return;
  }
  const Announcer writer = announcer_of(event.kv);
  const Announcer owner = announcer_of(*before);
  if (writer.nonce == owner.nonce) return;
  simulation_.count("taken over");
  if (writer < owner) fail(event.kv.key + " was taken back from a process that began later");
}

void RegistryChecker::check_erase(const KeyValue& before) {
  if (operator_acts_) return;
  if (server_.store().expires_at(before.lease) == Instant::max()) return on_expired(before);
  if (was_full) return;
  if (!leaving_.contains(announcer_of(before).nonce)) {
    return fail(before.key + " was deleted by somebody else");
  }
  // The session deletes a key that a restore has brought back after its withdrawal.
  const Keys& restored = histories_.back().begin()->second;
  const auto in_backup = restored.find(before.key);
  if (was_restored() && in_backup != restored.end() &&
      in_backup->second.mod_revision == before.mod_revision &&
      leaving_.at(announcer_of(before).nonce)()) {
    return simulation_.count("withdrawn again");
  }
  simulation_.count("withdrawn");
  const auto instance = registry::decode_instance(*parse_key(before.key), before);
  if (instance && instance->status == InstanceStatus::up) {
    fail(before.key + " left without a word");
  }
}

void RegistryChecker::erase(const std::string& key) {
  operator_acts_ = true;
  Txn txn;
  txn.success.emplace_back(Delete{.key = key});
  static_cast<void>(server_.store().txn(txn));
  operator_acts_ = false;
}

std::set<std::string> RegistryChecker::in_store(const std::string& service) const {
  return instance_lines(keys_, service);
}

bool RegistryChecker::fits(const Shown& shown, const DirectoryView& view,
                           std::size_t cluster) const {
  if (shown.view && cluster == shown.cluster && view.revision() < shown.view->revision()) {
    return false;
  }
  const auto after = histories_[cluster].upper_bound(view.revision());
  if (after == histories_[cluster].begin()) return false;
  Keys keys = std::prev(after)->second;
  // A missing instance may stand for an older value of its key, which a restore has brought back.
  for (const auto& [name, service] : view.services()) {
    for (const InstancePointer& known : service->instances()) {
      const auto stored = keys.find(registry::instance_key(name, known->instance.id));
      if (cluster > 0 && known->missing && stored != keys.end() &&
          stored->second.mod_revision < known->revision) {
        keys.erase(stored);
      }
    }
  }
  // A view may leave out a key that a restore has brought back after its deletion.
  std::erase_if(keys, [&](const auto& stored) {
    const KeyValue& kv = stored.second;
    if (cluster == 0 || !left_.contains({announcer_of(kv).nonce, kv.lease})) return false;
    const EntryName name = parse_key(kv.key).value();
    const InstancePointer known = view.service(name.service)->find(name.id);
    return kv.mod_revision <= former_revision_ && (!known || known->missing);
  });
  return instance_lines(keys, shown.service) == instance_lines(view);
}

void RegistryChecker::shows(Shown& shown, std::shared_ptr<const DirectoryView> view) {
  simulation_.count("views");
  trace_view(shown, *view);
  // After a restore, a directory may still show views of an earlier cluster for a while.
  std::size_t cluster = shown.cluster;
  while (cluster < histories_.size() && !fits(shown, *view, cluster)) ++cluster;
  if (cluster == histories_.size()) {
    return fail("a directory shows at revision " + std::to_string(view->revision()) +
                " what never was, or was before");
  }
  const bool keeps = std::ranges::any_of(view->services(), [](const auto& service) {
    return std::ranges::any_of(service.second->instances(), &KnownInstance::missing,
                               [](const InstancePointer& known) { return *known; });
  });
  if (keeps) simulation_.count("kept");
  // Skips the check if the last view is old, as after a pause: the directory may have kept and then
  // dropped missing instances in between. The factor 9/10 allows for a fast clock.
  const Instant now = server_.world().now();
  if (shown.view && now < shown.at + kKeepFor * 9 / 10) {
    if (cluster == shown.cluster && keep_min == 1) check_not_emptied(shown, *view);
    check_not_dropped(shown, *view);
  }
  if (!was_restored()) check_addresses(*view);
  check_not_revived(shown, *view, cluster);
  shown.view = std::move(view);
  shown.at = now;
  shown.cluster = cluster;
}

void RegistryChecker::check_addresses(const DirectoryView& view) {
  std::vector<InstancePointer> all;
  for (const auto& [name, service] : view.services()) {
    all.insert(all.end(), service->instances().begin(), service->instances().end());
  }
  for (const InstancePointer& other : all) {
    if (other->missing || !other->instance.id.starts_with(kNewcomer)) continue;
    for (const InstancePointer& known : all) {
      const Instance& instance = known->instance;
      if (!known->missing || instance.address != other->instance.address) continue;
      // Within one service, the address goes to a drained instance, or to one that was written
      // after the old key vanished. Only in c, which has no overrides, a revision tells an arrival.
      const std::string prefix = registry::instance_prefix(instance.service, instance.id);
      const bool is_taken =
          instance.service == other->instance.service
              ? other->decided || changed_at_.at(prefix).second < other->revision
              : other->instance.service == "c" && known->revision < other->revision;
      if (is_taken) {
        fail("a directory keeps " + known->instance.id + " at the address of " +
             other->instance.id);
      }
    }
  }
}

void RegistryChecker::check_not_revived(Shown& shown, const DirectoryView& view,
                                        std::size_t cluster) {
  if (!shown.view) shown.drained.clear();
  for (const auto& [name, service] : view.services()) {
    for (const InstancePointer& known : service->instances()) {
      const Instance& instance = known->instance;
      const Address& address = addresses_.at(instance.address);
      const auto drained = shown.drained.find(instance.address);
      const bool is_kept = known->missing && known->gets_requests() && !known->decided &&
                           address.instances.size() == 1;
      if (is_kept && drained != shown.drained.end() && drained->second > address.last_up) {
        fail("a directory keeps " + instance.id + ", which it has seen drain");
      }
      if (instance.status == InstanceStatus::draining && !known->decided && !was_restored()) {
        shown.drained[instance.address] = {cluster, view.revision()};
      }
      const InstancePointer before =
          shown.view ? shown.view->service(name)->find(instance.id) : nullptr;
      const bool was_up = before && before->gets_requests() && !before->decided &&
                          before->instance.address == instance.address;
      // A directory also knows what happened between two of its views.
      const bool stayed_up =
          was_up && (cluster == shown.cluster || !said_goodbye(instance, shown.view->revision()));
      if (!stayed_up && address.lowest_revision <= former_revision_) {
        shown.maybe_revived.insert(instance.address);
      }
    }
  }
}

bool RegistryChecker::is_to_be_kept(const Shown& shown, const KnownInstance& known) const {
  const std::string& address = known.instance.address;
  // Between two views, the instance may have moved to an address that another instance has taken.
  const History& history = histories_.at(shown.cluster);
  const std::string key = registry::instance_key(known.instance.service, known.instance.id);
  for (auto later = history.upper_bound(shown.view->revision()); later != history.end(); ++later) {
    const auto found = later->second.find(key);
    if (found == later->second.end()) continue;
    const auto moved = addresses_.find(session::Fields::of(found->second.value).text("address"));
    if (moved != addresses_.end() && moved->second.instances.size() > 1) return false;
  }
  return !known.missing && addresses_.at(address).instances.size() == 1 &&
         !shown.maybe_revived.contains(address);
}

void RegistryChecker::check_not_emptied(const Shown& before, const DirectoryView& view) {
  for (const auto& [name, service] : before.view->services()) {
    if (!view.service(name)->instances().empty()) continue;
    for (const InstancePointer& known : service->available()) {
      if (!is_to_be_kept(before, *known)) continue;
      if (said_goodbye(known->instance, before.view->revision())) continue;
      fail("a directory shows " + name + " as empty, though " + known->instance.id +
           " never said that it leaves");
    }
  }
}

void RegistryChecker::check_not_dropped(const Shown& before, const DirectoryView& view) {
  for (const auto& [name, service] : before.view->services()) {
    for (const InstancePointer& known : service->available()) {
      const std::string& id = known->instance.id;
      const auto changed_at = changed_at_[registry::instance_prefix(name, id)];
      if (!is_to_be_kept(before, *known) ||
          changed_at > std::pair(before.cluster, before.view->revision())) {
        continue;
      }
      const InstancePointer present = view.service(name)->find(id);
      // A restore also takes an operator's decisions back, and directories believe `draining`.
      if (known->decided || (present && present->decided)) continue;
      if (present && present->instance.status == InstanceStatus::draining) continue;
      if (!present && was_restored_as_draining(known->instance, before.cluster)) continue;
      if (!present || !present->gets_requests()) {
        fail("a directory has dropped " + name + "/" + id + ", whose keys nobody has changed");
      }
    }
  }
}

// A restore may bring an instance back as draining. If the store is wiped before the next view, no
// view ever shows that status, so this searches the backups themselves.
bool RegistryChecker::was_restored_as_draining(const Instance& instance, std::size_t after) const {
  const std::string key = registry::instance_key(instance.service, instance.id);
  for (std::size_t cluster = after + 1; cluster + 1 < histories_.size(); ++cluster) {
    const Keys& backup = histories_[cluster].at(0);
    if (!backup.contains(key)) continue;
    const auto stored = registry::decode_instance(*parse_key(key), backup.at(key));
    if (stored && stored->status == InstanceStatus::draining) return true;
  }
  return false;
}

// Searches the histories of all clusters, since a view may match more than one.
bool RegistryChecker::said_goodbye(const Instance& instance, std::int64_t after) const {
  const std::string begin = instance.service + "/" + instance.id + " ";
  for (const History& history : histories_) {
    for (auto at = history.upper_bound(after); at != history.end(); ++at) {
      const std::set<std::string> present = instance_lines(at->second, instance.service);
      const auto found = present.lower_bound(begin);
      if (found == present.end() || !found->starts_with(begin)) continue;
      if (found->find(" up ") == std::string::npos || found->ends_with(" 0")) return true;
    }
  }
  return false;
}

}  // namespace conclave::sim
