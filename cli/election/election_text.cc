#include "conclave/cli/election/election_text.h"

#include <optional>

#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"

namespace conclave::cli {
namespace {

std::string candidate_details(const CandidateStatus& candidate) {
  const std::optional<HolderInfo>& info = candidate.contender.info;
  if (!candidate.takes_part || !info) return {};
  return "  " + process_text(*info) + "  priority " +
         (candidate.priority ? std::to_string(*candidate.priority) : "last");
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

}  // namespace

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

Json election_json(const ElectionStatus& status) {
  Json out = Json::object().add("name", status.name).add("revision", status.revision);
  out.add("contenders", Json::array(status.candidates, candidate_json));
  out.add("strays", Json::array(status.strays));
  out.add("aside", Json::array(status.aside, candidate_json));
  return out;
}

}  // namespace conclave::cli
