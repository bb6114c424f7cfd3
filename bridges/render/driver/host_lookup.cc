#include "conclave/render/driver/host_lookup.h"

#include <chrono>
#include <utility>
#include <vector>

#include <netdb.h>

namespace conclave::render {
namespace {

constexpr std::chrono::seconds kLookupTimeout(2);
constexpr std::chrono::seconds kAnswerAge(5);

}  // namespace

// With the hints that nginx uses, so that both get the same answer.
HostLookup::HostLookup(std::stop_token stop) : lookups_(0, AI_ADDRCONFIG), stop_(std::move(stop)) {}

void HostLookup::note(const HostLookups::Answer& answer) {
  Entry& entry = entries_[answer.host];
  entry.is_asked = false;
  entry.expires_at = answer.at + kAnswerAge;
  if (!answer.addresses && answer.addresses.error().code != Errc::not_found) return;
  entry.has_address = answer.addresses.has_value();
  has_answer_ = true;
}

std::set<std::string> HostLookup::without_address(const std::set<std::string>& hosts, bool afresh) {
  for (const HostLookups::Answer& late : lookups_.take_answers()) note(late);
  std::erase_if(entries_, [&hosts](const auto& entry) {
    return !entry.second.is_asked && !hosts.contains(entry.first);
  });
  const Instant now = BootClock::now();
  std::set<std::string> awaited;
  for (const std::string& host : hosts) {
    Entry& entry = entries_[host];
    if (entry.is_asked || (now <= entry.expires_at && !afresh)) continue;
    entry.is_asked = true;
    awaited.insert(host);
    lookups_.ask(host, /*is_urgent=*/true);
  }
  while (!awaited.empty()) {
    const auto answers = lookups_.await_answers(now + kLookupTimeout, stop_);
    if (answers.empty()) break;
    for (const HostLookups::Answer& answer : answers) {
      note(answer);
      awaited.erase(answer.host);
    }
  }
  std::set<std::string> out;
  for (const std::string& host : hosts) {
    if (has_answer_ && !entries_[host].has_address) out.insert(host);
  }
  return out;
}

}  // namespace conclave::render
