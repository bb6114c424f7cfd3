#include "conclave/cli/election/election_operator.h"

#include <optional>
#include <utility>

#include "conclave/cli/format/json_value.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/turn_queue.h"
#include "conclave/election/election.h"
#include "conclave/runner/policies/election.h"

namespace conclave::cli {
namespace {

std::string candidate_details(const CandidateStatus& candidate) {
  const std::optional<HolderInfo>& info = candidate.contender.info;
  if (!candidate.takes_part || !info) return {};
  return "  " + process_text(*info) + "  priority " +
         (candidate.priority ? std::to_string(*candidate.priority) : "last");
}

// The lines of any queue, with host and priority at their ends.
std::string election_text(const ElectionStatus& status) {
  QueueState queue{.revision = status.revision, .contenders = {}, .strays = status.strays};
  queue.contenders.reserve(status.candidates.size());
  for (const CandidateStatus& candidate : status.candidates) {
    Contender& contender = queue.contenders.emplace_back(candidate.contender);
    if (candidate.takes_part) contender.info.reset();
  }
  std::string text = queue_text(printable(status.name), queue);
  std::size_t end = text.find('\n');
  for (const CandidateStatus& candidate : status.candidates) {
    const std::string details = candidate_details(candidate);
    end = text.find('\n', end + 1);
    text.insert(end, details);
    end += details.size();
  }
  for (const CandidateStatus& candidate : status.aside) {
    text.append("  -    aside    ").append(name_text(candidate.contender.value));
    text.append(candidate_details(candidate)).append("  ");
    text.append(printable(candidate.hindrance)).append("\n");
  }
  return text;
}

Json candidate_json(const CandidateStatus& candidate) {
  const Contender& contender = candidate.contender;
  Json out = Json::object().add("position", contender.position).add("key", contender.key);
  out.add("fence", contender.fence.revision).add("lease", lease_text(contender.lease));
  out.add("value", contender.value);
  if (contender.info) {
    out.add("host", contender.info->host).add("pid", contender.info->pid);
    out.add("label", contender.info->label);
  }
  if (contender.age) out.add("age_ms", contender.age->count());
  if (candidate.priority) out.add("priority", *candidate.priority);
  if (!candidate.hindrance.empty()) out.add("hindrance", candidate.hindrance);
  return out;
}

Json election_json(const ElectionStatus& status) {
  Json out = Json::object().add("name", status.name).add("revision", status.revision);
  out.add("contenders", Json::array(status.candidates, candidate_json));
  out.add("strays", Json::array(status.strays));
  out.add("aside", Json::array(status.aside, candidate_json));
  return out;
}

}  // namespace

int list_elections(const Arguments& arguments, const std::string& name) {
  const Result<bool> json = wants_json(arguments, "--list");
  if (!json) return fail(json.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  if (!name.empty()) {
    const auto status = Election::status(*client, name);
    if (!status) return fail(of_store(status.error()));
    return print(*json ? election_json(*status).line() : election_text(*status));
  }
  const auto all = Election::list_all(*client);
  if (!all) return fail(of_store(all.error()));
  if (*json) return print(Json::object().add("elections", Json::array(*all, election_json)).line());
  std::string text;
  for (const ElectionStatus& status : *all) text += election_text(status);
  return print(text);
}

int hand_over_election(const Arguments& arguments, const std::string& name) {
  const Result<bool> json = wants_json(arguments, "--hand-over");
  if (!json) return fail(json.error());
  std::optional<Instant> deadline;
  if (arguments.has("timeout")) {
    if (arguments.duration("timeout").count() <= 0) {
      return fail({Errc::invalid_argument, "--timeout of a hand-over must be longer than 0"});
    }
    deadline = BootClock::now() + arguments.duration("timeout");
  }
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const auto done = Election::hand_over(*client, name, arguments.text("hand-over"), {}, deadline);
  if (!done) {
    Error error = runner::with_election_rights(name, of_store(done.error()));
    if (error.code == Errc::would_block) error.code = Errc::refused;
    error.message = printable(error.message);
    return fail(error);
  }
  if (*json) return print(leader_json(name, done->leader));
  const std::string who = name_text(done->leader.value);
  if (done->former.key == done->leader.key) {
    return print(who + " leads " + name_text(name) + " already\n");
  }
  return print(name_text(name) + " handed over from " + name_text(done->former.value) + " to " +
               who + ", fence " + std::to_string(done->leader.fence.revision) + "\n");
}

}  // namespace conclave::cli
