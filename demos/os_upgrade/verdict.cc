#include "conclave/os_upgrade/verdict.h"

#include <algorithm>

#include "conclave/os_upgrade/plan.h"

namespace os_upgrade {
namespace {

using conclave::Event;

const std::string kShared = std::string("+rollout/") + kRollout + "/s/";
// The prefix of the permits' keys. The host follows it.
const std::string kPermits = kShared + "h/";

// A value has one "name=value" a line. Empty: it has no such line.
std::string field_of(const std::string& value, const std::string& name) {
  const std::size_t line = ("\n" + value).find("\n" + name + "=");
  if (line == std::string::npos) return "";
  const std::size_t start = line + name.size() + 1;
  return value.substr(start, value.find('\n', start) - start);
}

std::size_t most_in_one_rack(const std::vector<std::string>& hosts) {
  std::map<std::string, std::size_t> racks;
  std::size_t most = 0;
  for (const std::string& host : hosts) {
    most = std::max(most, ++racks[host.substr(0, host.find('/'))]);
  }
  return most;
}

bool contains(const std::vector<std::string>& hosts, const std::string& host) {
  return std::ranges::find(hosts, host) != hosts.end();
}

}  // namespace

void Verdict::see(std::int64_t revision, std::span<const Event> events) {
  const bool was_stopped = stopped_;
  const Hosts had_permit = with_permit();
  for (const Event& event : events) apply(event);

  const Hosts have_permit = with_permit();
  check_limits(revision, have_permit, "have permits");
  const Hosts out = out_of_service();
  check_limits(revision, out, "are out of service");
  most_at_once_ = std::max(most_at_once_, out.size());
  most_in_rack_ = std::max(most_in_rack_, most_in_one_rack(out));
  for (const std::string& host : out) {
    if (!contains(have_permit, host)) {
      complain(revision, host + " is out of service without a permit");
    }
  }
  for (const std::string& host : have_permit) {
    if (contains(had_permit, host)) continue;
    if (was_stopped) complain(revision, host + " got a permit while the rollout was stopped");
    const bool opens_wave = std::ranges::count(limits_.waves, begun_.size()) > 0;
    if (begun_.insert(host).second && opens_wave && !had_permit.empty()) {
      complain(revision, host + " began before its wave");
    }
  }
}

std::size_t Verdict::hosts_with(const std::string& release) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      records_, [&release](const auto& record) { return record.second == release; }));
}

void Verdict::apply(const Event& event) {
  const std::string& key = event.kv.key;
  const bool erased = event.type == Event::Type::erase;
  if (key == kShared + "failures") {
    stopped_ = !field_of(event.kv.value, "stop").empty();
  } else if (key == kShared + "plan") {
    const std::string release = field_of(event.kv.value, "version");
    if (release != release_) begun_.clear();
    release_ = release;
  } else if (key.starts_with(kPermits)) {
    const std::string host = field_of(event.kv.value, "zone") + "/" + key.substr(kPermits.size());
    if (erased) {
      permits_.erase(key);
    } else {
      permits_[key] = host;
    }
  } else if (key.starts_with(kFleet)) {
    records_[key.substr(std::string(kFleet).size())] = event.kv.value;
  }
}

Verdict::Hosts Verdict::with_permit() const {
  Hosts hosts;
  for (const auto& [key, host] : permits_) hosts.push_back(host);
  return hosts;
}

Verdict::Hosts Verdict::out_of_service() const {
  Hosts hosts;
  for (const auto& [host, state] : records_) {
    if (state == kOutOfService) hosts.push_back(host);
  }
  return hosts;
}

void Verdict::check_limits(std::int64_t revision, const Hosts& hosts, const std::string& what) {
  const auto check = [&](std::size_t count, std::size_t limit, const std::string& where) {
    if (count <= limit) return;
    complain(revision, std::to_string(count) + " hosts " + where + what + " at once, not " +
                           std::to_string(limit) + " at most");
  };
  check(hosts.size(), limits_.at_once, "");
  check(most_in_one_rack(hosts), limits_.at_once_in_rack, "of one rack ");
}

void Verdict::complain(std::int64_t revision, const std::string& what) {
  if (complaints_.insert(what).second) {
    violations_.push_back("revision " + std::to_string(revision) + ": " + what);
  }
}

}  // namespace os_upgrade
