#include "conclave/console/reading/situation_keeper.h"

#include <algorithm>
#include <cstdlib>
#include <limits>

#include "conclave/lock/lock_list.h"
#include "conclave/once/once.h"
#include "conclave/registry/following/directory_state.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/windows.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::console {
namespace {

constexpr std::size_t kTermsMax = 50;
constexpr std::size_t kTermValueBytesMax = 200;
// Beyond it, terms that begin and end between two refreshes are missed.
constexpr std::size_t kCandidatesFollowedClosely = 50;
// Programs that use a name only once would fill the memory with vacancies.
constexpr std::size_t kTimersForVacancies = 10'000;
// The estimate of a rollout's end moves with the time.
constexpr std::int64_t kEstimateMs = 60'000;
// Whoever shows the names walks all of them, so they are news only this often.
constexpr std::int64_t kNamesIntervalMs = 120;

std::unique_ptr<registry::DirectoryState> empty_directory() {
  // Gateways keep instances that have vanished together. An operator must see that they are gone.
  return std::make_unique<registry::DirectoryState>(
      registry::KeepRule{.min = std::numeric_limits<std::int64_t>::max()});
}

void note_term(ElectionRecord& election, std::int64_t now_ms) {
  std::deque<Term>& terms = election.terms;
  const Contender* leader =
      election.has_leader() ? &election.status.candidates.front().contender : nullptr;
  if (!terms.empty() && terms.back().ended_ms == 0) {
    if (leader != nullptr && leader->key == terms.back().key &&
        leader->fence.revision == terms.back().fence) {
      return;
    }
    terms.back().ended_ms = now_ms;
  }
  if (leader == nullptr) {
    if (election.vacant_since_ms == 0) election.vacant_since_ms = now_ms;
    return;
  }
  election.vacant_since_ms = 0;
  // A leader that takes no part has not noted when its term began.
  const std::int64_t began_ms =
      terms.empty() && leader->age ? now_ms - leader->age->count() : now_ms;
  terms.push_back(
      {leader->value.substr(0, kTermValueBytesMax), leader->key, leader->fence.revision, began_ms});
  if (terms.size() > kTermsMax) terms.pop_front();
}

// Returns when a window opens or closes next; 0: not soon.
std::int64_t note_windows(RolloutRecord& rollout, std::int64_t now_ms) {
  const RolloutPlan& plan = rollout.state.plan;
  const auto windows = rollout::Windows::parse(plan.windows, plan.blackouts);
  if (!windows) return 0;
  const rollout::Windows::Span span = windows->at(now_ms);
  if (span.until_ms == 0) return 0;
  if (span.open) rollout.window_closes = windows->text(span.until_ms);
  rollout.next_window_ms = span.open ? windows->at(span.until_ms).until_ms : span.until_ms;
  if (rollout.next_window_ms != 0) rollout.next_window = windows->text(rollout.next_window_ms);
  return span.until_ms;
}

}  // namespace

SituationKeeper::SituationKeeper(Expected expected)
    : expected_(std::move(expected)), directory_(empty_directory()) {}

SituationKeeper::~SituationKeeper() = default;

void SituationKeeper::touch(Section section) {
  ++generations_.at(static_cast<std::size_t>(section));
  is_touched_ = true;
  if (section != Section::keys && section != Section::locks) are_findings_old_ = true;
}

void SituationKeeper::decode_at(Section section, const std::string& name, std::int64_t time_ms) {
  std::int64_t& due_ms = due_ms_.try_emplace({section, name}, time_ms).first->second;
  due_ms = std::min(due_ms, time_ms);
}

void SituationKeeper::load(KeyCopy copy) {
  std::vector<KeyValue> instances;
  for (const KeyCopy* keys : {&copy_, &copy}) {
    for (const auto& [key, kv] : keys->recipes) {
      const std::optional<Owner> owner = owner_of(kv);
      if (!owner) continue;
      decode_at(owner->section, owner->name, 0);
      if (keys == &copy && owner->section == Section::services) instances.push_back(kv);
    }
  }
  for (const std::string& name : expected_.elections) decode_at(Section::locks, name, 0);
  for (const std::string& name : expected_.services) decode_at(Section::services, name, 0);
  copy_ = std::move(copy);
  directory_ = empty_directory();
  directory_->load({}, copy_.revision, instances);
  touch(Section::keys);
}

void SituationKeeper::forget() {
  copy_ = {};
  directory_ = empty_directory();
  situation_ = {};
  due_ms_.clear();
  for (std::size_t section = 0; section < kSections; ++section) {
    touch(static_cast<Section>(section));
  }
}

void SituationKeeper::apply(std::vector<Event> events, std::int64_t now_ms) {
  std::vector<std::string> elections;  // that the present revision has touched
  const auto end_revision = [&] {
    for (const std::string& name : std::exchange(elections, {})) decode_queue(name, now_ms);
  };
  for (Event& event : events) {
    KeyValue& kv = event.kv;
    if (kv.mod_revision != copy_.revision) end_revision();
    copy_.revision = kv.mod_revision;
    const bool is_put = event.type == Event::Type::put;
    std::optional<Owner> owner = is_put ? owner_of(kv) : std::nullopt;
    const bool is_kept = owner.has_value();
    if (const auto old = copy_.recipes.find(kv.key); old != copy_.recipes.end()) {
      if (!owner) owner = owner_of(old->second);
      copy_.recipes.erase(old);
    }
    const bool is_other_name = is_put ? copy_.names.insert_or_assign(kv.key, kv.mod_revision).second
                                      : copy_.names.erase(kv.key) > 0;
    are_names_new_ = are_names_new_ || is_other_name;
    if (!owner) continue;
    decode_at(owner->section, owner->name, 0);
    if (owner->section == Section::services) directory_->apply({}, kv.mod_revision, {event});
    const auto election = situation_.elections.find(owner->name);
    if (owner->section == Section::locks && election != situation_.elections.end() &&
        election->second.status.candidates.size() < kCandidatesFollowedClosely) {
      elections.push_back(owner->name);
    }
    if (is_kept) copy_.recipes[kv.key] = kv;
  }
  is_touched_ = is_touched_ || !events.empty();
}

void SituationKeeper::set_cluster(ClusterState cluster) {
  if (cluster == situation_.cluster) return;
  situation_.cluster = std::move(cluster);
  touch(Section::cluster);
}

void SituationKeeper::set_vanished(Names names) {
  situation_.vanished = std::move(names);
  touch(Section::cluster);
}

bool SituationKeeper::refresh(std::int64_t now_ms) {
  std::vector<std::pair<Section, std::string>> due;
  std::erase_if(due_ms_, [&](const auto& each) {
    if (each.second <= now_ms) due.push_back(each.first);
    return each.second <= now_ms;
  });
  for (const auto& [section, name] : due) decode(section, name, now_ms);
  if (are_names_new_ && std::abs(now_ms - names_told_ms_) >= kNamesIntervalMs) {
    are_names_new_ = false;
    names_told_ms_ = now_ms;
    touch(Section::keys);
  }
  if (std::exchange(are_findings_old_, false)) findings_ = findings_of(situation_);
  return std::exchange(is_touched_, false);
}

void SituationKeeper::decode(Section section, const std::string& name, std::int64_t now_ms) {
  touch(section);
  situation_.unreadable.erase({section, name});
  if (section == Section::locks) decode_queue(name, now_ms);
  if (section == Section::semaphores) decode_semaphore(name, now_ms);
  if (section == Section::rollouts) decode_rollout(name, now_ms);
  if (section == Section::jobs) decode_job(name);
  if (section == Section::services) decode_service(name, now_ms);
}

bool SituationKeeper::stays(Section section, const std::string& name, std::int64_t vacant_since_ms,
                            std::int64_t now_ms) {
  const auto& expected = section == Section::services ? expected_.services : expected_.elections;
  if (std::ranges::find(expected, name) != expected.end()) return true;
  if (vacant_since_ms == 0 || now_ms >= vacant_since_ms + kVacancyMs) return false;
  if (due_ms_.size() >= kTimersForVacancies) return false;
  decode_at(section, name, vacant_since_ms + kVacancyMs);
  return true;
}

void SituationKeeper::decode_queue(const std::string& name, std::int64_t now_ms) {
  const std::string prefix = session::queue_prefix(name);
  CopyStore store(copy_, prefix);
  situation_.locks.erase(name);
  if (Result<LockList> list = list_locks(store, prefix)) {
    for (ListedQueue& queue : list->queues) {
      if (queue.name != name || queue.kind != QueueKind::lock) continue;
      situation_.locks[name] = std::move(queue.queue);
      if (situation_.elections.erase(name) > 0) touch(Section::elections);
      return;
    }
  }
  decode_election(name, now_ms);
}

void SituationKeeper::decode_election(const std::string& name, std::int64_t now_ms) {
  CopyStore store(copy_);
  Result<ElectionStatus> status = Election::status(store, name);
  if (!status) return;
  const bool has_keys = !status->candidates.empty() || !status->aside.empty();
  const bool is_known = situation_.elections.contains(name);
  if (!has_keys && !is_known && !stays(Section::locks, name, 0, now_ms)) return;
  touch(Section::elections);
  ElectionRecord& election = situation_.elections[name];
  election.status = *std::move(status);
  note_term(election, now_ms);
  if (!has_keys && !stays(Section::locks, name, election.vacant_since_ms, now_ms)) {
    situation_.elections.erase(name);
  }
}

void SituationKeeper::decode_semaphore(const std::string& name, std::int64_t now_ms) {
  CopyStore store(copy_);
  Result<SemaphoreState> state = Semaphore::status(store, name);
  situation_.semaphores.erase(name);
  if (!state) {
    if (state.error().code == Errc::not_found) return;
    situation_.unreadable[{Section::semaphores, name}] = state.error().message;
    return;
  }
  for (const PermitHolder& holder : state->holders) {
    if (holder.deadline_ms > now_ms) decode_at(Section::semaphores, name, holder.deadline_ms);
  }
  situation_.semaphores[name] = *std::move(state);
}

void SituationKeeper::decode_rollout(const std::string& name, std::int64_t now_ms) {
  CopyStore store(copy_);
  Result<RolloutState> state = Rollout(store, name).status();
  situation_.rollouts.erase(name);
  if (!state) {
    if (state.error().code == Errc::not_found) return;
    situation_.unreadable[{Section::rollouts, name}] = state.error().message;
    return;
  }
  RolloutRecord& rollout = situation_.rollouts[name];
  rollout.state = *std::move(state);
  std::int64_t next_ms = now_ms + kEstimateMs;
  const auto changes_at = [&](std::int64_t time_ms) {
    if (time_ms > now_ms) next_ms = std::min(next_ms, time_ms);
  };
  changes_at(note_windows(rollout, now_ms));
  for (const RolloutHost& host : rollout.state.hosts) changes_at(host.deadline_ms);
  for (const RolloutRefusal& obstacle : rollout.state.obstacles) changes_at(obstacle.until_ms);
  decode_at(Section::rollouts, name, next_ms);
}

void SituationKeeper::decode_job(const std::string& name) {
  CopyStore store(copy_);
  Result<JobList> list = Once::list(store, name);
  if (!list || list->jobs.empty()) {
    situation_.jobs.erase(name);
    return;
  }
  JobRecord& job = situation_.jobs[name];
  job.runs = std::move(list->jobs.front().runs);
  // The store keeps only the newest runs, all of which may have failed.
  const auto success = std::ranges::find(job.runs, JobRun::State::succeeded, &JobRun::state);
  if (success != job.runs.end()) {
    job.last_success_ms = success->info.since_ms + success->duration.count();
  }
}

void SituationKeeper::decode_service(const std::string& name, std::int64_t now_ms) {
  directory_->expire(Instant() + std::chrono::seconds(1));
  const std::shared_ptr<const DirectoryView> directory = directory_->view();
  situation_.unreadable.erase({Section::services, ""});
  if (!directory->unreadable().empty()) {
    situation_.unreadable[{Section::services, ""}] = directory->unreadable().front();
  }
  const bool is_known = situation_.services.contains(name);
  ServiceRecord& service = situation_.services[name];
  const bool has_left = !service.view->instances().empty();
  service.view = directory->service(name);
  const bool is_empty = service.view->instances().empty();
  if (!service.view->available().empty()) {
    service.vacant_since_ms = 0;
  } else if (is_known && (service.vacant_since_ms == 0 || (is_empty && has_left))) {
    service.vacant_since_ms = now_ms;
  }
  if (is_empty && !stays(Section::services, name, service.vacant_since_ms, now_ms)) {
    situation_.services.erase(name);
  }
}

}  // namespace conclave::console
