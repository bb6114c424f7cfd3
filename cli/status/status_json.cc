#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/cli/format/json_value.h"
#include "conclave/cli/status/status_text.h"

namespace conclave::cli {
namespace {

Json status_of_member(const console::MemberState& member) {
  Json out = Json::object().add("name", member.name).add("id", hex(member.id));
  out.add("address", member.address).add("role", name_of(member.role));
  out.add("version", member.version).add("lag", member.lag).add("size_bytes", member.size_bytes);
  return std::move(out).add("quota_bytes", member.quota_bytes);
}

Json status_of_finding(const console::Finding& finding) {
  Json out = Json::object().add("problem", finding.is_problem);
  out.add("section", name_of(finding.section)).add("name", finding.name).add("kind", finding.kind);
  return std::move(out).add("text", finding.text).add("since_ms", finding.since_ms);
}

void add_fields(Json& out, const QueueState& lock) {
  Json holders = Json::array();
  std::int64_t waiting = 0;
  for (const Contender& one : lock.contenders) {
    waiting += one.holds ? 0 : 1;
    if (!one.holds) continue;
    const HolderInfo info = one.info.value_or(HolderInfo());
    Json holder = Json::object().add("fence", one.fence.revision).add("host", info.host);
    holder.add("pid", info.pid).add("label", info.label).add("since_ms", info.since_ms);
    holders.push(std::move(holder));
  }
  out.add("holders", std::move(holders)).add("waiting", waiting);
}

void add_fields(Json& out, const console::ElectionRecord& election) {
  const std::vector<CandidateStatus>& candidates = election.status.candidates;
  const bool is_led = election.has_leader();
  out.add("leader", is_led ? Json(candidates.front().contender.value) : Json());
  out.add("fence", is_led ? candidates.front().contender.fence.revision : 0);
  out.add("candidates", candidates.size()).add("not_standing", election.status.aside.size());
}

void add_fields(Json& out, const SemaphoreState& semaphore) {
  out.add("limit", semaphore.limit.total_weight()).add("used", semaphore.used());
  out.add("waiting", semaphore.queue.size()).add("overdue", console::overdue_holders(semaphore));
  out.add("unfinished", semaphore.unfinished.size()).add("frozen", semaphore.frozen);
}

void add_fields(Json& out, const console::RolloutRecord& rollout) {
  const RolloutState& state = rollout.state;
  out.add("version", state.plan.version).add("outcome", name_of(state.outcome));
  out.add("paused", state.paused).add("fleet", state.plan.fleet).add("done", state.done);
  out.add("running", state.running).add("waiting", state.waiting).add("failed", state.failed);
  out.add("skipped", state.skipped).add("overdue", console::overdue_holders(state));
}

void add_fields(Json& out, const console::JobRecord& job) {
  constexpr const char* kRunStates[] = {"running", "succeeded", "failed", "died"};
  const JobRun& run = job.runs.front();
  out.add("state", kRunStates[static_cast<std::size_t>(run.state)]).add("host", run.info.host);
  out.add("began_ms", run.info.since_ms).add("last_success_ms", job.last_success_ms);
}

void add_fields(Json& out, const console::ServiceRecord& service) {
  out.add("instances", service.view->instances().size());
  out.add("available", service.view->available().size());
}

}  // namespace

std::string status_json(const console::Knowledge& known) {
  const console::Situation& now = known.keeper.situation();
  const std::vector<console::Finding>& findings = known.keeper.findings();
  const auto named = [](const auto& item) {
    Json out = Json::object().add("name", item.first);
    add_fields(out, item.second);
    return out;
  };
  Json out = Json::object().add("available", !known.trouble);
  if (known.trouble) out.add("error", known.trouble->message);
  out.add("problems", std::ranges::count(findings, true, &console::Finding::is_problem));
  out.add("members", Json::array(now.cluster.members, status_of_member));
  out.add("attention", Json::array(findings, status_of_finding));
  if (!known.is_loaded) return out.line();
  out.add("sees_all_keys", known.rights.reads_everything());
  out.add("locks", Json::array(now.locks, named));
  out.add("elections", Json::array(now.elections, named));
  out.add("semaphores", Json::array(now.semaphores, named));
  out.add("rollouts", Json::array(now.rollouts, named));
  out.add("jobs", Json::array(now.jobs, named));
  return out.add("services", Json::array(now.services, named)).line();
}

}  // namespace conclave::cli
