#include "conclave/runner/rollout/registry_survey.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/registry/host_match.h"
#include "conclave/runner/rollout/own_address.h"
#include "conclave/session/paged_read.h"
#include "conclave/session/store_calls.h"

namespace conclave::runner {
namespace {

constexpr std::int64_t kRegistryPageKeys = 2000;
constexpr std::int64_t kServicePageKeys = 200;
constexpr std::size_t kComparesPerRequest = 100;
constexpr std::chrono::seconds kRecentScan(10);
// Limits the retries, so that a host without DNS does not block the queue for ever.
constexpr int kFailedLookupsMax = 2;

rollout::LocalFacts local_facts_of(const RolloutHostOptions& host) {
  const RolloutRequest& request = host.request;
  const bool drains = !request.drain_host.empty();
  rollout::LocalFacts facts{.machine = rollout::LocatedHost::of(
                                request.drain_host, drains ? request.drain_aliases : own_hosts(),
                                request.fingerprint, request.drain_names)};
  // --drain-host without --drain covers only one address, so look for no other names.
  if (host.drains_own_hosts || !drains) {
    facts.machine.host_name = host.host_name;
    facts.bridges = default_bridge_addresses();
  }
  return facts;
}

// `kvs` are the host's instances and all overrides, sorted. An override also belongs to the host if
// its revision matches a drain in `drains`, because the override's instance may be gone.
std::vector<conclave::Compare> compares_of_host(const std::vector<KeyValue>& kvs,
                                                const std::vector<rollout::Drain>& drains) {
  std::vector<conclave::Compare> compares;
  for (const KeyValue& kv : kvs) {
    const std::optional<registry::EntryName> name = registry::parse_key(kv.key);
    if (name && name->kind == registry::EntryName::Kind::instance) {
      compares.push_back(modified_at(kv.key, kv.mod_revision));
      compares.push_back(modified_at(registry::override_key(name->service, name->id), 0));
    } else if (!compares.empty() && compares.back().key == kv.key) {
      compares.back().number = kv.mod_revision;
    } else if (std::ranges::contains(drains, kv.mod_revision, &rollout::Drain::mod_revision)) {
      compares.push_back(modified_at(kv.key, kv.mod_revision));
    }
  }
  return compares;
}

}  // namespace

std::vector<std::string> RegistrySurveyor::look_up(const std::string& host) {
  if (const auto known = addresses_.find(host); known != addresses_.end()) return known->second;
  // Stop after a failed lookup, because each further lookup would also time out.
  if (lookup_error_) return {host};
  const Result<std::vector<std::string>> found = look_up_addresses(host);
  if (found) return addresses_[host] = *found;
  lookup_error_ = Error{Errc::unavailable, "cannot look up " + host + ": " + found.error().message};
  return {host};
}

Result<void> RegistrySurveyor::scan(Store& store, const RolloutHostOptions& host) {
  Scan next{.ports = listening_ports(), .containers = own_containers()};
  if (scan_ && scan_->ports == next.ports && scan_->containers == next.containers) return {};
  rollout::LocalFacts facts = local_facts_of(host);
  facts.ports = next.ports;
  if (!facts.machine.fingerprint.empty()) facts.containers = next.containers;
  facts.resolve = [this](const std::string& name) { return look_up(name); };
  rollout::NameFinder finder(std::move(facts));
  // A host that does not drain only lists its services in its permit, so it reads one page.
  const bool drains = !host.request.drain_host.empty();
  int pages = 0;
  std::vector<KeyValue> kvs;  // The overrides, and then the host's instances too.
  Result<void> read = session::read_in_pages(
      store, registry::registry_prefix(), kRegistryPageKeys, [&](GetResult& page) {
        for (const KeyValue& kv : page.kvs) finder.take(kv);
        std::ranges::copy_if(page.kvs, std::back_inserter(kvs),
                             [](const KeyValue& kv) { return kv.key.ends_with("/override"); });
        if (++pages == 1 && !page.more) next.whole = std::move(page.kvs);
        return drains;
      });
  // If the user may not read the registry, the survey goes on. The drain meets the same error
  // later, and names the missing permission.
  if (!read && read.error().code != Errc::permission_denied) return read;
  next.names = std::move(finder).finish();
  std::ranges::copy(next.names.instances, std::back_inserter(kvs));
  std::ranges::sort(kvs, {}, &KeyValue::key);
  rollout::service_groups(kvs, next.names.machine, &next.own_drains);
  next.unchanged = compares_of_host(kvs, next.own_drains);
  if (const std::optional<Error> error = std::exchange(lookup_error_, std::nullopt)) {
    if (drains && ++failed_lookups_ <= kFailedLookupsMax) return *error;
    next.names.warnings.push_back(error->message);
  }
  next.ended_at = BootClock::now();
  scan_ = std::move(next);
  return {};
}

// Reads the service's instances until it is clear that the service can spare the host. The host's
// instances that were not read by then are taken from the last scan.
Result<void> RegistrySurveyor::read_service(Store& store, const std::string& name,
                                            rollout::GroupSurvey& survey) {
  const std::string prefix = registry::service_prefix(name);
  std::vector<KeyValue> kvs;
  std::vector<rollout::ServiceGroup> groups;
  Result<void> read = session::read_in_pages(store, prefix, kServicePageKeys, [&](GetResult& page) {
    std::ranges::move(page.kvs, std::back_inserter(kvs));
    const std::size_t read_keys = kvs.size();
    for (const KeyValue& own : scan_.value().names.instances) {
      if (page.more && own.key.starts_with(prefix) && own.key > kvs.at(read_keys - 1).key) {
        kvs.push_back(own);
      }
    }
    groups = rollout::service_groups(kvs, survey.machine);
    kvs.resize(read_keys);
    return !groups.empty() && !groups.front().is_ample();
  });
  std::ranges::move(groups, std::back_inserter(survey.services));
  return read;
}

// Whether a poll may reuse the last scan. A small registry is simply read again.
bool RegistrySurveyor::is_scan_enough_for_poll(Store& store) const {
  if (!scan_ || (scan_->whole && std::ssize(*scan_->whole) <= kServicePageKeys)) return false;
  const std::vector<conclave::Compare>& all = scan_->unchanged;
  Txn txn;
  for (const conclave::Compare& compare : all) {
    txn.compares.push_back(compare);
    if (txn.compares.size() < kComparesPerRequest && &compare != &all.back()) continue;
    const Result<TxnResult> response = session::commit(store, std::exchange(txn, {}));
    if (!response || !response->succeeded) return false;
  }
  return true;
}

Result<void> RegistrySurveyor::survey(Store& store, const RolloutHostOptions& host, bool is_poll,
                                      rollout::GroupSurvey& survey) {
  // A reboot may wait for days, and another plan may drain the host meanwhile, so scan again.
  const bool lasts = scan_ && !scan_->whole && scan_->own_drains.empty() && !host.reboots;
  // Reuse a recent scan, so that a host that keeps losing races does not scan every time.
  const bool is_recent = scan_ && !scan_->whole && BootClock::now() < scan_->ended_at + kRecentScan;
  const bool keeps_scan =
      (lasts && !is_poll) || ((is_poll || is_recent) && is_scan_enough_for_poll(store));
  if (!keeps_scan) scan_.reset();
  const bool drains = !host.request.drain_host.empty();
  if (Result<void> read = scan(store, host); !read) return drains ? read : Result<void>();
  const Scan& scanned = scan_.value();
  std::set<std::string> services;
  for (const KeyValue& kv : scanned.names.instances) {
    const registry::EntryName name = registry::parse_key(kv.key).value();
    if (!registry::is_election_entry(name, kv)) services.insert(name.service);
  }
  survey.own_services.assign(services.begin(), services.end());
  survey.shared_names = scanned.names.machine.shared_names;
  if (!drains) return {};
  survey.machine = scanned.names.machine;
  survey.own_drains = scanned.own_drains;
  survey.aliases = scanned.names.aliases;
  std::ranges::copy(scanned.names.warnings, std::back_inserter(survey.warnings));
  if (scanned.whole && !keeps_scan) {
    survey.services = rollout::service_groups(*scanned.whole, survey.machine);
    return {};
  }
  for (const std::string& name : services) {
    if (Result<void> read = read_service(store, name, survey); !read) return read;
  }
  return {};
}

}  // namespace conclave::runner
