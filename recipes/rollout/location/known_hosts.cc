#include "conclave/rollout/location/known_hosts.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/url.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/presence.h"
#include "conclave/rollout/location/location.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"
#include "conclave/session/paged_read.h"

namespace conclave {
namespace {

using registry::canonical_host;

void add_host_alias(std::vector<std::string>& aliases, const std::string& text) {
  std::string alias = canonical_host(text);
  if (!alias.empty() && !std::ranges::contains(aliases, alias)) aliases.push_back(std::move(alias));
}

// Returns a record's identity. Candidates on several hosts may have the same value.
auto subject_of_record(const HostRecord& one) {
  const std::string_view host =
      one.kind == HostRecord::Kind::candidate ? one.name : std::string_view();
  return std::tuple(one.kind, std::string_view(one.item), std::string_view(one.id), host);
}

// Joins the keys that describe one subject, such as a host's permit and its result.
std::vector<HostRecord> merged_records(std::vector<HostRecord> records) {
  // References are much cheaper to sort than records.
  std::vector<std::reference_wrapper<HostRecord>> sorted(records.begin(), records.end());
  std::ranges::stable_sort(sorted, {}, subject_of_record);
  std::vector<HostRecord> merged;
  for (HostRecord& one : sorted) {
    if (merged.empty() || subject_of_record(merged.back()) != subject_of_record(one)) {
      merged.push_back(std::move(one));
      continue;
    }
    HostRecord& all = merged.back();
    if (one.kind == HostRecord::Kind::instance) continue;  // The duplicate is a presence record.
    if (all.name.empty()) all.name = one.name;
    if (all.state.empty()) std::tie(all.state, all.version) = std::tie(one.state, one.version);
    if (!one.fingerprint.empty() && (one.is_live || all.fingerprint.empty()))
      std::tie(all.fingerprint, all.is_live) = std::tie(one.fingerprint, one.is_live);
    for (const std::string& alias : one.aliases) add_host_alias(all.aliases, alias);
  }
  return merged;
}

// Clears the writer of a record that was written on behalf of another host. Its writer has several
// ids in one rollout, or (like a container) registers another host's address. Behind NAT, no host
// has the registered address, so the record keeps its writer.
void disown_proxies(std::vector<HostRecord>& records) {
  std::unordered_map<std::string, int> ids;
  std::unordered_set<std::string_view> claimed;
  for (const HostRecord& one : records) {
    if (!one.has_foreign_address && !one.fingerprint.empty()) claimed.insert_range(one.aliases);
    for (const std::string& writer : {one.name, one.fingerprint})
      if (one.kind == HostRecord::Kind::rollout && !writer.empty()) ++ids[one.item + '\n' + writer];
  }
  for (HostRecord& one : records) {
    const bool is_one_of_several =
        one.kind == HostRecord::Kind::rollout &&
        (ids[one.item + '\n' + one.name] > 1 || ids[one.item + '\n' + one.fingerprint] > 1);
    if (is_one_of_several || (one.has_foreign_address && claimed.contains(one.aliases.front()))) {
      one.name = is_one_of_several ? one.id : "";
      one.fingerprint.clear();
    }
  }
}

// An old record of a rollout or an election may be from before a reinstallation, and a lost
// instance from before a reboot.
bool is_of_other_system(const HostRecord& record, const std::string& running) {
  const std::string& own = record.fingerprint;
  if (own.empty() || running.empty() || rollout::is_same_network(own, running)) return false;
  return record.is_live || (record.kind == HostRecord::Kind::instance &&
                            !running.starts_with(rollout::installation_in(own)));
}

// Assigns each record to a host by the most specific identifier ("clue") that matches. A clue that
// several hosts share, such as a virtual address or a cloned installation id, is ignored.
class HostGrouping {
 public:
  void add(HostRecord& record) {
    const std::string name = canonical_host(record.name);
    std::erase(record.aliases, "");
    if (name.empty() && record.aliases.empty()) return;
    const std::string network = rollout::network_in(record.fingerprint);
    const std::string installation = rollout::installation_in(record.fingerprint);
    // The first clue keeps identical records together, even if all other clues are ambiguous.
    const bool is_anonymous = name.empty() && network.empty();
    std::vector<std::string> clues{(is_anonymous ? record.aliases.front() : name) + '\n' + network,
                                   record.fingerprint,
                                   name.empty() ? "" : name + '\n',
                                   network,
                                   installation,
                                   name};
    clues.append_range(record.aliases);
    std::erase(clues, "");
    std::size_t place = hosts.size();
    for (const std::string& clue : clues) {
      const auto found = places_.find(clue);
      if (found == places_.end() || found->second == kSeveral) continue;
      const std::string& name_there = hosts[found->second].name;
      if (!name.empty() && !name_there.empty() && name != name_there) continue;
      if (is_of_other_system(record, running_[found->second])) continue;
      place = found->second;
      break;
    }
    if (place == hosts.size()) {
      hosts.push_back({.name = name});
      running_.push_back(record.is_live ? record.fingerprint : "");
    }
    for (std::string& clue : clues) {
      std::size_t& known = places_.try_emplace(std::move(clue), place).first->second;
      if (known != place) known = kSeveral;
    }
    for (const std::string& alias : record.aliases) add_host_alias(hosts[place].aliases, alias);
    hosts[place].records.push_back(std::move(record));
  }

  std::vector<KnownHost> hosts;

 private:
  static constexpr std::size_t kSeveral = SIZE_MAX;
  std::unordered_map<std::string, std::size_t> places_;
  std::vector<std::string> running_;  // for each host, the fingerprint of its running system
};

}  // namespace

std::string host_in_address(const std::string& address) {
  const Result<Url> url = parse_host_port_or_url(address);
  return url || is_bindable_host(address) ? canonical_host(url ? url->host : address) : "";
}

void add_host_records(const KeyValue& kv, std::vector<HostRecord>& records) {
  std::string_view path = kv.key;
  const std::string_view root = path.substr(0, path.find('/') + 1);
  path.remove_prefix(root.size());
  HostRecord record{.item = session::decode_part(take_until(path, '/')), .is_live = kv.lease != 0};
  if (root == roots::kRollouts && path.starts_with("s/h/")) path.remove_prefix(2);
  const std::string_view folder = take_until(path, '/');
  const auto is_in = [&](std::string_view its_root, std::string_view folders) {
    return root == its_root && folder.size() == 1 && folders.contains(folder);
  };
  const session::Fields fields =
      session::Fields::of(path == "override" ? std::string_view() : kv.value);
  record.fingerprint = fields.text("fingerprint");
  if (root == roots::kServices && path == "instance") {
    record.id = session::decode_part(folder);
    add_host_alias(record.aliases, host_in_address(fields.text("address")));
    record.has_foreign_address = !fields.has("own_address");
    const bool runs_here = fields.has("runs_here") || fields.text("metadata.external") == "false";
    if (runs_here || !record.has_foreign_address)
      record.name = fields.text("host_name");
    else
      record.fingerprint.clear();
    if (record.aliases.empty()) return;
  } else if (is_in(roots::kElections, "cm") && fields.has("host") && !fields.has("stand_in")) {
    record.kind = HostRecord::Kind::candidate;
    record.id = fields.text("label");
    record.name = fields.text("host");
    record.is_live = folder == "c";
    add_host_alias(record.aliases, host_in_address(record.id));
  } else if (is_in(roots::kRollouts, "y")) {
    for (const RolloutPlan::Host& host : rollout::listed_hosts(kv.value))
      add_host_records({.key = rollout::Keys::of(rollout::Keys(record.item).notes, host.id)},
                       records);
  } else if (is_in(roots::kRollouts, "ghlmnpqrvxz") && !fields.has("retired")) {
    record.kind = HostRecord::Kind::rollout;
    record.id = is_in(root, "gz") ? fields.text("id") : session::decode_part(path);
    record.name = host_of_installation(fields.text("machine"));
    for (const std::string& alias : {record.id, fields.text("drain_host"), fields.text("address")})
      add_host_alias(record.aliases, alias);
    for (const std::string& one : fields.lines("drain_aliases"))
      add_host_alias(record.aliases, one);
  }
  if (!record.id.empty()) records.push_back(std::move(record));
}

std::vector<KnownHost> group_hosts(std::vector<HostRecord> records) {
  records = merged_records(std::move(records));
  disown_proxies(records);
  // Add the most complete records first, so that sparse records find an existing host.
  std::vector<std::reference_wrapper<HostRecord>> sorted(records.begin(), records.end());
  std::ranges::stable_sort(sorted, {}, [](const HostRecord& one) {
    return std::tuple(one.name.empty(), one.fingerprint.empty(), !one.is_live);
  });
  HostGrouping grouping;
  for (HostRecord& record : sorted) grouping.add(record);
  for (KnownHost& host : grouping.hosts) {
    const auto names = std::ranges::stable_partition(host.aliases, is_bindable_host);
    if (host.name.empty()) host.name = names.empty() ? host.aliases.front() : names.front();
    std::erase(host.aliases, host.name);
    std::ranges::sort(host.records, {}, subject_of_record);
  }
  std::ranges::stable_sort(grouping.hosts, {}, &KnownHost::name);
  return std::move(grouping.hosts);
}

Result<std::vector<KnownHost>> read_hosts(Store& store, const std::string& own_prefix) {
  std::vector<HostRecord> records;
  std::vector<HostRecord> seen;  // Gateways may still send requests to an instance that is lost.
  const auto take = [&](const GetResult& page) -> Result<bool> {
    for (const KeyValue& kv : page.kvs) {
      add_host_records(kv, records);
      if (const auto name = registry::parse_presence_key(kv.key))
        add_host_records(
            {registry::instance_key(name->service, name->id), registry::Presence::of(kv).instance},
            seen);
    }
    return true;
  };
  const auto read_below = [&](const std::string& prefix) {
    const Get first{.key = prefix, .range_end = prefix_end(prefix), .limit = 2000};
    return session::read_in_pages(store, first, session::Pages::each_at_newest, take);
  };
  for (const std::string_view root : {roots::kElections, roots::kRollouts, roots::kServices}) {
    Result<void> read = read_below(std::string(root));
    if (!read && own_prefix.starts_with(root)) read = read_below(own_prefix);
    if (!read && read.error().reason != ErrorReason::missing_right) return read.error();
  }
  records.append_range(std::move(seen));
  return group_hosts(std::move(records));
}

Result<const KnownHost*> find_host(const std::vector<KnownHost>& hosts, const std::string& text) {
  const std::string wanted = registry::checked_host(text).value_or(canonical_host(text));
  const auto fits = [&wanted, start = wanted + '.'](const std::string& name) {
    return name == wanted ||
           (name.starts_with(start) && !name.contains(':') && !is_bindable_host(name));
  };
  std::vector<const KnownHost*> by_name, by_alias;
  for (const KnownHost& host : hosts) {
    // If a host's name is merely its address, that name ranks no higher than an alias.
    if (host.name == wanted && !is_bindable_host(wanted)) by_name.push_back(&host);
    if (fits(host.name) || std::ranges::any_of(host.aliases, fits)) by_alias.push_back(&host);
  }
  const auto& found = by_name.empty() ? by_alias : by_name;
  if (found.size() == 1) return found.front();
  if (found.empty()) return Error{Errc::not_found, "no host is known as " + printable(text)};
  std::vector<std::string> meanings;
  meanings.reserve(found.size());
  for (const KnownHost* host : found)
    meanings.push_back(host->name + (host->aliases.empty() ? "" : " (" + host->aliases[0] + ")"));
  if (found.size() > 3)
    meanings = {meanings[0], meanings[1], formatted("{} more", found.size() - 2)};
  return Error{Errc::invalid_argument, printable(formatted("{} is ambiguous; it fits {}", text,
                                                           joined(meanings, " and ")))};
}

Result<std::string> find_host_id(const std::vector<KnownHost>& hosts, const std::string& text,
                                 HostRecord::Kind kind, std::string_view item) {
  // Consider only the hosts of this election or rollout, so that others cause no ambiguity.
  std::vector<KnownHost> in_item;
  for (const KnownHost& host : hosts) {
    for (const HostRecord& one : host.records) {
      if (one.kind != kind || one.item != item) continue;
      if (one.id == text) return text;
      in_item.push_back({host.name, host.aliases, {one}});
      in_item.back().aliases.insert(in_item.back().aliases.begin(), one.id);
    }
  }
  const Result<const KnownHost*> host = find_host(in_item, text);
  if (!host && host.error().code == Errc::not_found)
    return Error{Errc::not_found, printable(formatted("{} has no host {}", item, text))};
  if (!host) return host.error();
  const HostRecord& record = (*host)->records.front();
  return kind == HostRecord::Kind::candidate ? record.id + '@' + record.name : record.id;
}

}  // namespace conclave
