#include <algorithm>
#include <chrono>
#include <cstdint>
#include <span>
#include <string>

#include "conclave/client/client.h"
#include "conclave/os_upgrade/plan.h"
#include "conclave/os_upgrade/roles.h"
#include "conclave/os_upgrade/verdict.h"
#include "conclave/play/report.h"

namespace os_upgrade {
namespace {

using conclave::Client;
using conclave::Event;
using conclave::Result;
using conclave::WatchNotice;
using play::report;

// Judges every revision up to the one that the store has now, which is returned.
Result<std::int64_t> read_history(Client& client, Verdict& verdict) {
  const Result<conclave::GetResult> now = client.get(kFleet);
  if (!now) return now.error();
  const std::string everything(1, '\0');
  conclave::Watcher history =
      client.watch({.key = everything, .range_end = everything, .start_revision = 1});
  for (std::int64_t revision = 0; revision < now->revision;) {
    const Result<WatchNotice> notice = history.next({}, std::chrono::seconds(10));
    if (!notice) return notice.error();
    // A part of the history is missing, so nothing is proven.
    if (notice->kind == WatchNotice::Kind::compacted) return notice->error;
    // A notice may have several revisions, each of them whole.
    std::span<const Event> events = notice->events;
    while (!events.empty()) {
      revision = events.front().kv.mod_revision;
      const auto next = std::ranges::find_if(
          events, [revision](const Event& event) { return event.kv.mod_revision != revision; });
      const auto count = static_cast<std::size_t>(next - events.begin());
      verdict.see(revision, events.first(count));
      events = events.subspan(count);
    }
  }
  return now->revision;
}

}  // namespace

int run_witness(const std::string& endpoint) {
  Result<Client> client = Client::connect({.endpoints = {endpoint}});
  Verdict verdict(
      {.at_once = kAtOnce, .at_once_in_rack = kAtOnceInRack, .waves = {kFirstWave, kSecondWave}});
  const Result<std::int64_t> revisions =
      client ? read_history(*client, verdict) : Result<std::int64_t>(client.error());
  if (!revisions) {
    report("cannot read the history:", revisions.error().message);
    return 1;
  }
  for (const std::string& violation : verdict.violations()) report("BROKEN:", violation);
  report("has read", *revisions, "revisions;", verdict.hosts_with(kGoodRelease), "hosts run",
         kGoodRelease);
  report("never more than", verdict.most_at_once(), "hosts out of service, or",
         verdict.most_in_rack(), "in a rack");
  return verdict.violations().empty() ? 0 : 1;
}

}  // namespace os_upgrade
