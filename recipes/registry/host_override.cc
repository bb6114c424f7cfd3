#include "conclave/registry/host_override.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/following/missing_report.h"
#include "conclave/registry/host_match.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/paged_read.h"
#include "conclave/session/store_calls.h"

namespace conclave {
namespace {

using registry::checked_host;
using registry::EntryName;

constexpr std::int64_t kKeysPerPage = 2000;

Result<void> for_each_key(Store& store, const std::string& prefix,
                          const std::function<Result<void>(const KeyValue&)>& take) {
  const Get first{.key = prefix, .range_end = prefix_end(prefix), .limit = kKeysPerPage};
  return session::read_in_pages(store, first, session::Pages::each_at_newest,
                                [&take](const GetResult& page) -> Result<bool> {
                                  for (const KeyValue& kv : page.kvs) {
                                    if (const Result<void> taken = take(kv); !taken)
                                      return taken.error();
                                  }
                                  return true;
                                });
}

using KeyTest = std::function<bool(const EntryName&, const KeyValue&, const std::string& host)>;
Result<std::vector<InstanceName>> find_instances(Store& store, const KeyTest& is_wanted,
                                                 const std::string& host) {
  std::vector<InstanceName> found;
  const Result<void> read =
      for_each_key(store, registry::registry_prefix(), [&](const KeyValue& kv) {
        const std::optional<EntryName> name = registry::parse_key(kv.key);
        if (name && is_wanted(*name, kv, host)) found.push_back({name->service, name->id});
        return Result<void>();
      });
  if (!read) return read.error();
  return found;
}

bool is_among(const std::vector<InstanceName>& also, const EntryName& name) {
  return std::ranges::contains(also, InstanceName{name.service, name.id});
}

// Selects the instances on a host: the election entries if `leaders` is true, or else the others.
KeyTest is_on_host(const std::vector<InstanceName>& also, bool leaders) {
  return [&also, leaders](const EntryName& name, const KeyValue& kv, const std::string& at) {
    return name.kind == EntryName::Kind::instance && is_election_entry(name, kv) == leaders &&
           (is_instance_on(name, kv, at) || is_leader_on(name, kv, at) || is_among(also, name));
  };
}

// Computes the new value of an override key from its current one. An empty result deletes the key.
using OverrideEdit = std::function<std::string(const KeyValue&)>;
Result<void> edit_override(Store& store, const std::string& key, const OverrideEdit& edit) {
  for (;;) {
    const Result<GetResult> before = session::read(store, {.key = key});
    if (!before) return before.error();
    const KeyValue kv = before->kvs.empty() ? KeyValue{.key = key} : before->kvs.front();
    const std::string value = edit(kv);
    if (value == kv.value) return {};
    const Result<TxnResult> response =
        session::commit(store, registry::replace_override(kv, value));
    if (!response) return response.error();
    if (response->succeeded) return {};
  }
}

Result<std::vector<InstanceName>> edit_overrides(Store& store, const KeyTest& is_wanted,
                                                 const std::string& host,
                                                 const OverrideEdit& edit) {
  Result<std::vector<InstanceName>> names = find_instances(store, is_wanted, host);
  if (!names) return names;
  for (const InstanceName& name : *names) {
    const std::string key = registry::override_key(name.service, name.id);
    if (Result<void> done = edit_override(store, key, edit); !done) return done.error();
  }
  return names;
}

// Applies `edit` to the overrides of the missing instances at `host`, and adds them to `names`.
// Skips an election's entry, because its override would also hide the next leader.
Result<void> edit_missing(Store& store, const std::string& host, const OverrideEdit& edit,
                          const std::vector<InstanceName>& also, std::vector<InstanceName>& names) {
  const registry::BridgeReport report = registry::read_bridge_reports(store);
  for (const auto& [service, addresses] : report.missing) {
    for (const auto& [id, address] : addresses) {
      const bool is_named = is_among(also, {.service = service, .id = id});
      if (id == "leader" || (host_of({.address = address}) != host && !is_named)) continue;
      const auto returned = session::read(store, {.key = registry::instance_key(service, id)});
      if (!returned) return returned.error();
      if (!returned->kvs.empty()) continue;
      Result<void> done = edit_override(store, registry::override_key(service, id), edit);
      if (!done) return done;
      names.push_back({service, id});
    }
  }
  return {};
}

// Returns the value of the override `kv` with the latest drain of `host` undone. A drain saves the
// override that it replaces. If the restored override is a rollout's drain of `host`, it is undone
// too.
std::string cleared(KeyValue kv, const std::string& host) {
  for (;;) {
    kv.value = registry::without_host_decision(kv, host);
    const registry::HostMark below = registry::host_mark_of(kv);
    if (below.host != host || below.owner.empty()) return kv.value;
  }
}

// Applies `clear` to the drain keys of election candidates, and adds the changed ones to `names`.
// Succeeds without a change if the user lacks permission to read the elections.
Result<void> undrain_candidates(Store& store, const OverrideEdit& clear,
                                std::vector<InstanceName>& names) {
  constexpr std::string_view kDrainFolder = "/s/drain/";
  Result<void> edited;
  const session::ScopedOptionalRight optional;
  const Result<void> read =
      for_each_key(store, std::string(roots::kElections), [&](const KeyValue& kv) {
        const std::size_t folder = kv.key.find(kDrainFolder);
        if (folder == std::string::npos || clear(kv) == kv.value) return Result<void>();
        edited = edit_override(store, kv.key, clear);
        if (edited)
          names.push_back({kv.key.substr(0, folder), kv.key.substr(folder + kDrainFolder.size())});
        return edited;
      });
  return read || read.error().code == Errc::permission_denied ? edited : read;
}

}  // namespace

std::string host_of(const Instance& instance) {
  const Result<HostPort> at = parse_host_port(instance.address);
  return at ? registry::canonical_host(at->host) : std::string();
}

Result<std::vector<InstanceName>> decide_host(Store& store, const std::string& host,
                                              const InstanceOverride& decided,
                                              const std::vector<InstanceName>& also) {
  const Result<std::string> wanted = checked_host(host);
  if (!wanted) return wanted.error();
  if (Result<void> good = decided.check(); !good) return good.error();
  const OverrideEdit decide = [&](const KeyValue& kv) {
    return registry::with_host_decision(kv, *wanted, decided);
  };
  auto names = edit_overrides(store, is_on_host(also, /*leaders=*/false), *wanted, decide);
  if (!names) return names;
  if (auto done = edit_missing(store, *wanted, decide, also, *names); !done) return done.error();
  return names;
}

Result<std::vector<InstanceName>> undecide_host(Store& store, const std::string& host,
                                                const std::vector<InstanceName>& also) {
  const Result<std::string> wanted = checked_host(host);
  if (!wanted) return wanted.error();
  // If an operator has drained the host, undo only that drain, and leave the drains of rollouts.
  const auto is_own = [&](const EntryName& name, const KeyValue& kv, const std::string& at) {
    const registry::HostMark mark = registry::host_mark_of(kv);
    return name.kind == EntryName::Kind::override_ && !mark.host.empty() && mark.owner.empty() &&
           (mark.host == at || is_among(also, name));
  };
  auto own = edit_overrides(store, is_own, *wanted, [&](const KeyValue& kv) {
    const registry::HostMark mark = registry::host_mark_of(kv);
    return mark.host.empty() || !mark.owner.empty() ? kv.value : mark.before;
  });
  if (!own || !own->empty()) return own;
  // A rollout may have recorded its drain under another address of the same machine. Find the drain
  // through the instances at `host`. If the instances have different drains, use none.
  std::set<std::pair<std::string, std::string>> drains;  // host and owner
  std::string next_key;
  const auto note_drain = [&](const EntryName& name, const KeyValue& kv, const std::string& at) {
    if (is_instance_on(name, kv, at) || is_among(also, name))
      next_key = registry::override_key(name.service, name.id);
    const registry::HostMark mark = registry::host_mark_of(kv);
    const bool is_at = kv.key == next_key || name.id.starts_with(at + ":") || mark.host == at;
    if (is_at && !mark.owner.empty()) drains.emplace(mark.host, mark.owner);
    return false;
  };
  if (auto read = find_instances(store, note_drain, *wanted); !read) return read;
  if (drains.size() > 1) drains.clear();
  const OverrideEdit clear = [&](const KeyValue& kv) {
    const registry::HostMark mark = registry::host_mark_of(kv);
    const bool is_meant = mark.host == *wanted || drains.contains({mark.host, mark.owner});
    return is_meant ? cleared(kv, mark.host) : kv.value;
  };
  const auto is_marked = [&](const EntryName& name, const KeyValue& kv, const std::string&) {
    return name.kind == EntryName::Kind::override_ && clear(kv) != kv.value;
  };
  auto names = edit_overrides(store, is_marked, *wanted, clear);
  if (!names) return names;
  if (Result<void> done = undrain_candidates(store, clear, *names); !done) return done.error();
  return names;
}

Result<std::vector<InstanceName>> leaders_at(Store& store, const std::string& host,
                                             const std::vector<InstanceName>& also) {
  const Result<std::string> wanted = checked_host(host);
  if (!wanted) return wanted.error();
  return find_instances(store, is_on_host(also, /*leaders=*/true), *wanted);
}

}  // namespace conclave
