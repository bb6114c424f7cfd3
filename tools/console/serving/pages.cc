#include "conclave/console/serving/pages.h"

#include <array>
#include <charconv>
#include <functional>
#include <set>
#include <tuple>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/display.h"
#include "conclave/console/reading/silence_rules.h"
#include "conclave/console/serving/page_json.h"
#include "conclave/semaphore/entries.h"
#include "conclave/session/turn/key_break.h"

namespace conclave::console {
namespace {

constexpr std::size_t kUsualLimit = 50;
constexpr std::size_t kLimitMax = 10'000;
// How many rows each item shows on a page that lists many items.
constexpr std::size_t kRowsInList = 8;
constexpr std::size_t kCandidateValueBytesMax = 4'096;

std::optional<PageQuery> query_of_view(std::string_view view) {
  if (view == "overview") return PageQuery{Section::cluster};
  if (view == "rollout") return PageQuery{Section::rollouts, PageQuery::Page::rollout};
  if (view == "service") return PageQuery{Section::services, PageQuery::Page::service};
  if (view == "host") return PageQuery{Section::services, PageQuery::Page::host};
  for (std::size_t number = 1; number < kSections; ++number) {
    const auto section = static_cast<Section>(number);
    if (view == name_of(section)) return PageQuery{section};
  }
  return std::nullopt;
}

Json finding_json(const Model& model, const Finding& finding) {
  Json out = {{"problem", finding.is_problem},   {"section", name_of(finding.section)},
              {"name", page_text(finding.name)}, {"kind", finding.kind},
              {"text", page_text(finding.text)}, {"since_ms", finding.since_ms}};
  // Offer no silence to a visitor who may not read silences, and so could not see the result.
  const std::string key = finding.id().key();
  if (!can_be_silenced(finding) || !model.cache.keys().visibility.shows(key)) return out;
  out["key"] = page_text(key);
  out["seen"] = seen_json(seen_of_problem(finding));
  out["may"] = may_do(model, {.kind = Action::Kind::silence, .key = key});
  out["not_silenced"] = label_text(finding.not_silenced);
  if (const std::optional<Silence>& silence = finding.silence) {
    out["silence"] = {{"author", label_text(silence->author)},
                      {"reason", label_text(silence->reason)},
                      {"until_ms", silence->until_ms}};
  }
  return out;
}

Json process_json(const HolderInfo& info) {
  return {{"host", label_text(info.host)},
          {"pid", info.pid},
          {"label", label_text(info.label)},
          {"since_ms", info.since_ms}};
}

Json contender_json(const Contender& contender) {
  Json out = process_json(contender.info.value_or(HolderInfo()));
  out["position"] = contender.position;
  out["holds"] = contender.holds;
  out["shared"] = contender.shared;
  out["broken"] = contender.broken;
  out["detached"] = contender.info && contender.info->detached_ttl_s != 0;
  out["key"] = page_text(contender.key);
  out["fence"] = std::to_string(contender.fence.revision);
  out["lease"] = hex(static_cast<std::uint64_t>(session::session_lease_of(contender)));
  return out;
}

Json lock_json(const LockRecord& lock, std::size_t rows) {
  const std::vector<Contender>& all = lock.queue.contenders;
  Json out = {{"count", all.size()}, {"holding", std::ranges::count(all, true, &Contender::holds)}};
  out["contenders"] = first_of(all, rows, [&lock](const Contender& contender) {
    Json one = contender_json(contender);
    one["expires_ms"] = lock.expiry_of(contender);
    if (contender.holds) one["since_ms"] = lock.held_since_ms.at(contender.fence.revision);
    return one;
  });
  return out;
}

Json candidate_json(const ElectionStatus& status, const CandidateStatus& candidate) {
  Json out = contender_json(candidate.contender);
  out["value"] = page_text(candidate.contender.value.substr(0, kCandidateValueBytesMax));
  out["takes_part"] = candidate.takes_part;
  out["priority"] = candidate.priority ? std::to_string(*candidate.priority) : "";
  // The field "position" already holds the place in the queue, so this field has another name.
  out["last_position"] = candidate.position ? std::to_string(*candidate.position) : "";
  if (candidate.is_position_stale) out["position_stale"] = true;
  out["lag"] = candidate.lag ? std::to_string(*candidate.lag) : "";
  out["condition"] = label_text(condition_text(status, candidate));
  return out;
}

Json term_json(const TermRecord& term) {
  return {{"value", page_text(term.leader)},
          {"host", label_text(term.host)},
          {"fence", std::to_string(term.fence.revision)},
          {"began_ms", term.began_ms},
          {"ended_ms", term.ended_ms},
          {"reason", label_text(term.reason)},
          {"demoted", term.demoted},
          {"position", term.position ? std::to_string(*term.position) : ""}};
}

Json election_json(const ElectionRecord& election, std::size_t rows) {
  const ElectionStatus& status = election.status;
  Json out = {{"has_leader", election.has_leader()},
              {"count", status.candidates.size() + status.aside.size() + status.absent.size()},
              {"paused", status.pause.has_value()},
              {"remembers", !status.history.empty()},
              {"successor", label_text(status.successor.value_or(""))}};
  const auto row = [&status](const CandidateStatus& one) { return candidate_json(status, one); };
  out["candidates"] = first_of(status.candidates, rows, row);
  out["aside"] = first_of(status.aside, rows, row);
  out["absent"] = first_of(status.absent, rows, row);
  const std::vector<TermRecord>& terms = status.history.empty() ? election.terms : status.history;
  out["terms"] = first_of(terms, terms.size(), term_json);
  return out;
}

Json permits_json(const KeyCache& cached, const std::string& name, const SemaphoreState& state,
                  std::size_t rows) {
  const semaphore::Keys keys(name);
  std::map<std::string, const KeyValue*> stored;  // by id
  for (const KeyValue& kv : cached.below(keys.holders)) {
    if (const auto holder = semaphore::Holder::decode(keys, kv)) {
      stored.emplace(holder->run, &kv);
    }
  }
  std::vector<PermitHolder> holders = state.holders;
  std::ranges::stable_partition(holders, &PermitHolder::overdue);
  return first_of(holders, rows, [&](const PermitHolder& holder) {
    Json out = process_json(holder.info);
    out["id"] = page_text(holder.id);
    out["zone"] = label_text(holder.zone);
    out["weight"] = holder.weight;
    out["durable"] = holder.durable;
    out["overdue"] = holder.overdue;
    out["broken"] = holder.broken;
    out["deadline_ms"] = holder.deadline_ms;
    const std::string key = stored.contains(holder.id) ? stored[holder.id]->key : "";
    out["key"] = page_text(key);
    out["seen"] = seen_json(seen_in(cached, {Action::Kind::release, name, holder.id, key}));
    return out;
  });
}

Json semaphore_json(const Model& model, const std::string& name, const SemaphoreState& state,
                    std::size_t rows) {
  const Action set_limit{Action::Kind::set_limit, name};
  Json out = {{"seen", seen_json(seen_in(model.cache.keys(), set_limit))},
              {"limit", state.limit.total.text()},
              {"limit_text", state.limit.text()},
              {"capacity", state.limit.total_weight()},
              {"used", state.used()},
              {"frozen", state.frozen},
              {"count", state.holders.size() + state.queue.size() + state.unfinished.size()}};
  out["holders"] = permits_json(model.cache.keys(), name, state, rows);
  out["queue"] = first_of(state.queue, rows, [](const PermitWaiter& waiter) {
    Json one = process_json(waiter.info);
    one["position"] = waiter.position;
    one["zone"] = label_text(waiter.zone);
    one["weight"] = waiter.weight;
    return one;
  });
  out["unfinished"] = first_of(state.unfinished, rows, [&](const UnfinishedRun& run) {
    Json one = process_json(run.info);
    one["seen"] = seen_json(seen_in(model.cache.keys(), {Action::Kind::forget, name, run.id}));
    one["id"] = page_text(run.id);
    one["reason"] = label_text(run.reason);
    one["paused"] = run.paused;
    return one;
  });
  return out;
}

Json job_json(const JobRecord& job) {
  Json out = {{"last_success_ms", job.last_success_ms}};
  out["runs"] = first_of(job.runs, kUsualLimit, [](const JobRun& run) {
    Json one = process_json(run.info);
    one["number"] = run.number;
    one["attempt"] = run.attempt;
    one["state"] = JobRecord::state_of(run);
    one["status"] = run.status;
    one["duration_ms"] = run.state == JobRun::State::running ? 0 : run.duration.count();
    one["left_out"] = run.left_out;
    return one;
  });
  return out;
}

Json item_json(const Model& model, Section section, const Items::value_type& item,
               std::size_t rows) {
  const auto& [name, found] = item;
  switch (section) {
    case Section::locks:
      return lock_json(found.as<LockRecord>(), rows);
    case Section::elections:
      return election_json(found.as<ElectionRecord>(), rows);
    case Section::semaphores:
      return semaphore_json(model, name, found.as<SemaphoreState>(), rows);
    case Section::rollouts:
      return rollout_summary(found.as<RolloutRecord>());
    case Section::jobs:
      return job_json(found.as<JobRecord>());
    case Section::queues:
      return task_queue_json(found.as<TaskQueueRecord>(), rows);
    case Section::services:
      return service_summary(found.as<ServiceRecord>());
    default:  // a recipe that has no page of its own
      return Json::object();
  }
}

// Lists the items whose names match the query. Items with a problem come first.
Json list_page(const Model& model, const PageQuery& query) {
  const Section section = query.section;
  const Items& items = model.cache.state()[section];
  std::set<std::string_view> with_problem;
  Json unreadable = Json::array();
  for (const Finding& finding : model.cache.findings()) {
    if (finding.section != section) continue;
    if (finding.is_problem) with_problem.insert(finding.name);
    if ((finding.kind == Finding::kUnreadable ||
         (finding.kind == Finding::kUnknown && !items.contains(finding.name))) &&
        unreadable.size() < kRowsInList) {
      unreadable.push_back(finding_json(model, finding));
    }
  }
  std::vector<const Items::value_type*> chosen;
  for (const auto& item : items) {
    if (query.name.empty() ? matches(item.first, query.filter) : item.first == query.name) {
      chosen.push_back(&item);
    }
  }
  std::ranges::stable_partition(chosen,
                                [&](const auto* one) { return with_problem.contains(one->first); });
  const auto may_change = std::bind_front(&Permissions::may_change, &model.permissions);
  const std::size_t rows = query.name.empty() ? kRowsInList : query.limit;
  Json out = {{"all", items.size()}, {"total", chosen.size()}, {"findings", std::move(unreadable)}};
  if (section == Section::services) out["absent"] = absent_instances(model, query);
  out["items"] = first_of(chosen, query.limit, [&](const Items::value_type* item) {
    Json one = item_json(model, section, *item, rows);
    one["name"] = page_text(item->first);
    one["may"] = std::ranges::all_of(recipe_of(section).prefixes_of(item->first), may_change);
    one["findings"] = findings_json(model, section, item->first);
    return one;
  });
  return out;
}

Json member_json(const MemberState& member) {
  return {{"name", label_text(member.name)},
          {"address", label_text(member.address)},
          {"role", name_of(member.role)},
          {"version", label_text(member.version)},
          {"lag", member.lag},
          {"size_bytes", member.size_bytes},
          {"used_bytes", member.used_bytes},
          {"quota_bytes", member.quota_bytes}};
}

Json listed_silence_json(const Model& model, const Silences::value_type& listed) {
  const auto& [id, silence] = listed;
  return {{"problem", label_text(joined(id.words(), " "))},
          {"author", label_text(silence.author)},
          {"reason", label_text(silence.reason)},
          {"until_ms", silence.until_ms},
          {"key", page_text(id.key())},
          {"seen", seen_json({silence.revision})},
          {"may", model.shows_item(id) && model.permissions.may_change(id.key())}};
}

Json overview_page(const Model& model, const PageQuery& query) {
  const StoreState& now = model.cache.state();
  Json out = {{"total", model.cache.findings().size()}};
  for (const auto& [section, recipe] : kRecipes) {
    out["counts"][std::string(recipe.plural)] = now[section].size();
  }
  out["findings"] = first_of(model.cache.findings(), query.limit,
                             std::bind_front(finding_json, std::cref(model)));
  out["silences"] =
      first_of(now.silences, kLimitMax, std::bind_front(listed_silence_json, std::cref(model)));
  out["members"] = first_of(now.cluster.members, kLimitMax, member_json);
  const Sample* before = nullptr;
  out["samples"] = first_of(model.samples, kLimitMax, [&](const Sample& sample) {
    // The write rate. It is null if unknown, or if a restore has bumped the revision.
    Json writes;
    const std::int64_t time_ms = before == nullptr ? 0 : sample.time_ms - before->time_ms;
    const std::int64_t revisions = before == nullptr ? 0 : sample.revision - before->revision;
    if (time_ms > 0 && revisions >= 0 && revisions < time_ms * 1'000) {
      writes = static_cast<double>(revisions * 1'000) / static_cast<double>(time_ms);
    }
    // Without a member's status, we see the revision change only for keys that the user may read.
    const bool has_status = sample.size_bytes > 0;
    before = has_status || model.permissions.reads_everything() ? &sample : nullptr;
    return Json::array({sample.time_ms, before == nullptr ? Json() : std::move(writes),
                        has_status ? Json(sample.size_bytes) : Json(), sample.holders,
                        sample.instances});
  });
  return out;
}

Json content_of(const Model& model, const PageQuery& query) {
  if (query.page == PageQuery::Page::rollout) return rollout_page(model, query);
  if (query.page == PageQuery::Page::service) return service_page(model, query);
  if (query.page == PageQuery::Page::host) return host_page(model, query);
  if (query.section == Section::keys) return keys_page(model, query);
  return query.section == Section::cluster ? overview_page(model, query) : list_page(model, query);
}

// Returns the changing data for the layout around every page, such as the counts of problems.
Json frame_state_json(const Model& model) {
  std::array<int, kSections> problems{};
  for (const Finding& finding : model.cache.findings()) {
    problems.at(static_cast<std::size_t>(finding.section)) += finding.is_problem ? 1 : 0;
  }
  const std::optional<Error>& error = model.error();
  const bool sees_all =
      model.permissions.reads_everything() && model.permissions.browsable == all_keys();
  Json out = {{"loaded", model.is_loaded},
              {"limited", model.is_loaded && !sees_all},
              {"trouble", error ? label_text(error->message) : ""},
              {"trouble_since_ms", model.cache.state().error_since_ms}};
  out["unknown"] = Json::object();
  for (const auto& [section, recipe] : kRecipes) {
    const std::string why = model.cache.why_incomplete(section);
    if (!why.empty()) out["unknown"][std::string(recipe.plural)] = label_text(why);
  }
  for (std::size_t section = 0; section < kSections; ++section) {
    out["problems"][std::string(name_of(static_cast<Section>(section)))] = problems.at(section);
  }
  return out;
}

}  // namespace

Json seen_json(const std::vector<std::int64_t>& seen) {
  std::string text;
  for (const std::int64_t one : seen)
    text.append(text.empty() ? "" : " ").append(std::to_string(one));
  return text;
}

bool may_do(const Model& model, const Action& action) {
  return std::ranges::all_of(prefixes_of(action), [&model](const std::string& prefix) {
    return model.permissions.may_change(prefix);
  });
}

Json task_queue_json(const TaskQueueRecord& queue, std::size_t rows) {
  const auto task_json = [](const TaskInfo& task) {
    Json one = process_json(task.worker);
    one["id"] = page_text(task.id);
    one["attempts"] = task.attempts;
    one["reason"] = label_text(task.reason);
    one["abandoned"] = task.is_abandoned;
    one["due_ms"] = task.due_ms;
    return one;
  };
  const TaskQueueStatus& status = queue.status;
  Json out = {{"waiting", queue.waiting()}, {"running", status.running}, {"failed", status.failed},
              {"workers", status.workers},  {"limit", status.limit},     {"paused", status.paused}};
  out["finished"] = status.finished ? Json(*status.finished) : Json();
  out["failed_earlier"] = queue.failed_earlier ? Json(*queue.failed_earlier) : Json();
  out["retrying"] = status.retrying;
  out["retrying_tasks"] = first_of(queue.retrying, rows, task_json);
  out["running_tasks"] = first_of(queue.running, rows, task_json);
  out["failed_tasks"] = first_of(queue.failed, rows, [&](const TaskInfo& task) {
    Json one = task_json(task);
    one["seen"] = seen_json({queue.failed_at.at(task.id)});
    return one;
  });
  return out;
}

Json findings_json(const Model& model, Section section, const std::string& name) {
  Json list = Json::array();
  using Place = std::tuple<bool, Section, std::string_view>;
  const auto place_of = [](const Finding& one) {
    return Place(!one.is_problem, one.section, one.name);
  };
  for (const bool is_notice : {false, true}) {
    for (const Finding& finding : std::ranges::equal_range(
             model.cache.findings(), Place(is_notice, section, name), {}, place_of)) {
      list.push_back(finding_json(model, finding));
    }
  }
  return list;
}

std::optional<PageQuery> PageQuery::of(const http::Request& request) {
  const auto text = [&](const char* name) {
    return bytes_of_page_text(request.parameter(name).value_or(""));
  };
  const std::optional<PageQuery> view = query_of_view(text("view"));
  if (!view) return std::nullopt;
  PageQuery query{view->section,  view->page,     text("name"),
                  text("filter"), text("chosen"), kUsualLimit};
  const std::string limit = text("limit");
  std::from_chars(limit.data(), limit.data() + limit.size(), query.limit);
  query.limit = std::clamp<std::size_t>(query.limit, 1, kLimitMax);
  return query;
}

std::string page_version(const Model& model, const PageQuery& query) {
  const Section section = query.section;
  std::uint64_t generation = model.cache.generation(section);
  if (section == Section::keys) generation += model.names_generation;
  if (section == Section::cluster) {
    for (std::size_t other = 1; other < static_cast<std::size_t>(Section::keys); ++other) {
      generation += model.cache.generation(static_cast<Section>(other));
    }
  }
  const auto chosen = model.names.mod_revisions.find(query.chosen);
  const bool shows_key = section == Section::keys && chosen != model.names.mod_revisions.end();
  const bool has_charts = section == Section::cluster && !model.samples.empty();
  return Json::array({generation, shows_key ? chosen->second : 0,
                      has_charts ? model.samples.back().time_ms : 0, frame_state_json(model)})
      .dump();
}

std::string page_json(const Model& model, const PageQuery& query, const Frame& frame) {
  Json out = {{"frame", frame_state_json(model)}};
  out["frame"].update({{"title", label_text(frame.title)},
                       {"color", frame.color},
                       {"namespace", page_text(frame.key_namespace)},
                       {"user", label_text(frame.user)},
                       {"refusal", frame.refusal}});
  out["page"] = content_of(model, query);
  return out.dump();
}

}  // namespace conclave::console
