// Election::status() and list_all().

#include <algorithm>
#include <set>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/election/election.h"
#include "conclave/election/standing/entries.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"
#include "conclave/session/wall_clock.h"

namespace conclave {
namespace {

constexpr std::int64_t kNamesPerPage = 5000;

CandidateStatus candidate_status(Contender contender, const election::Entry& entry,
                                 std::int64_t since_ms) {
  contender.ours = true;
  contender.info = entry.process;
  contender.info->label.clear();
  const std::int64_t now_ms = session::wall_clock_ms();
  contender.age = std::chrono::milliseconds(now_ms - std::clamp<std::int64_t>(since_ms, 0, now_ms));
  return {.contender = std::move(contender),
          .takes_part = true,
          .priority = entry.rank,
          .preempts = entry.preempts,
          .hindrance = entry.hindrance};
}

Result<std::set<std::string>> elections_among(Store& store, Get get) {
  get.keys_only = true;
  get.limit = kNamesPerPage;
  std::set<std::string> names;
  for (;;) {
    const Result<GetResult> page = session::read(store, get);
    if (!page) return page.error();
    for (const KeyValue& kv : page->kvs) {
      if (auto name = election::election_of(kv.key)) names.insert(std::move(*name));
    }
    if (!page->more || page->kvs.empty()) return names;
    get.key = page->kvs.back().key + '\0';
  }
}

}  // namespace

Result<ElectionStatus> Election::status(Store& store, const std::string& name) {
  const election::Keys keys(name);
  const auto queue = session::read(store, session::read_queue(name, SortOrder::ascending, 0));
  if (!queue) return queue.error();
  auto own = session::read(
      store, {.key = keys.root, .range_end = prefix_end(keys.root), .revision = queue->revision});
  if (!own && own.error().code == Errc::compacted) return status(store, name);
  if (!own && own.error().code == Errc::permission_denied) own = GetResult{};
  if (!own) return own.error();
  const auto snapshot = election::Snapshot::of(keys, queue->revision, queue->kvs, own->kvs);
  QueueState state = session::queue_state(name, *queue);

  ElectionStatus status{.name = name, .revision = queue->revision};
  status.strays = std::move(state.strays);
  status.leader_acts = snapshot.acting_leader() != nullptr;
  if (const election::Mark* request = snapshot.pending_request()) {
    if (const election::Place* to = snapshot.find(request->to)) status.successor = to->kv.value;
  }
  status.candidates.reserve(state.contenders.size());
  // Both have the contenders of the same read, in its order.
  for (std::size_t i = 0; i < state.contenders.size(); ++i) {
    const std::optional<election::Entry>& entry = snapshot.queue.at(i).entry;
    if (!entry) {
      status.candidates.push_back({.contender = std::move(state.contenders[i])});
      continue;
    }
    const std::int64_t since_ms =
        i == 0 && snapshot.ready ? snapshot.ready->since_ms : entry->process.since_ms;
    status.candidates.push_back(candidate_status(std::move(state.contenders[i]), *entry, since_ms));
  }
  status.aside.reserve(snapshot.ineligible.size());
  for (const election::Entry& entry : snapshot.ineligible) {
    Contender contender;
    contender.position = 0;
    contender.value = entry.process.label;
    status.aside.push_back(candidate_status(std::move(contender), entry, entry.process.since_ms));
  }
  return status;
}

Result<std::vector<ElectionStatus>> Election::list_all(Store& store) {
  const std::string zero(1, '\0');
  auto names = elections_among(store, {.key = zero, .range_end = zero});
  const bool is_limited = !names && names.error().code == Errc::permission_denied;
  if (is_limited) {
    const std::string root(election::kElectionsRoot);
    names = elections_among(store, {.key = root, .range_end = prefix_end(root)});
  }
  if (!names) return names.error();
  std::vector<ElectionStatus> all;
  all.reserve(names->size());
  for (const std::string& name : *names) {
    Result<ElectionStatus> one = status(store, name);
    if (!one && is_limited && one.error().code == Errc::permission_denied) continue;
    if (!one) return one.error();
    if (!one->candidates.empty() || !one->aside.empty()) all.push_back(*std::move(one));
  }
  return all;
}

}  // namespace conclave
