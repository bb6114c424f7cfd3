#include "conclave/console/reading/silence_rules.h"

#include <algorithm>
#include <functional>
#include <iterator>

#include "conclave/base/text/display.h"

namespace conclave::console {
namespace {

std::vector<std::string> subjects_of(const Finding& finding) {
  return finding.subjects.empty() ? std::vector{std::string()} : finding.subjects;
}

}  // namespace

bool can_be_silenced(const Finding& finding) {
  return (finding.is_problem || finding.silence) && finding.section != Section::cluster &&
         finding.kind != Finding::kUnknown && finding.kind != Finding::kUnreadable;
}

Problems problems_in(const std::vector<Finding>& findings) {
  Problems problems;
  for (const Finding& finding : findings) {
    if (can_be_silenced(finding))
      std::ranges::copy(subjects_of(finding), std::back_inserter(problems[finding.id()]));
  }
  for (auto& [id, subjects] : problems) std::ranges::sort(subjects);
  return problems;
}

void apply_silences(const Silences& silences, std::vector<Finding>& findings) {
  const Problems problems = problems_in(findings);
  for (Finding& finding : findings) {
    if (!can_be_silenced(finding)) continue;
    const std::vector<std::string>& all = problems.at(finding.id());
    finding.subjects_digest = std::hash<std::string>()(joined(all, "\n"));
    const auto found = silences.find(finding.id());
    if (found == silences.end()) continue;
    // If a subject is affected more often than the silence says, nothing tells which of its
    // problems is the new one. So all of them count.
    std::vector<std::string> added;
    std::ranges::set_difference(all, found->second.subjects, std::back_inserter(added));
    const std::vector<std::string> own = subjects_of(finding);
    const auto first = std::ranges::find_if(
        own, [&added](const std::string& one) { return std::ranges::binary_search(added, one); });
    if (first == own.end()) {
      finding.is_problem = false;
      finding.silence = found->second;
    } else {
      finding.not_silenced = first->empty() ? "this cause" : *first;
    }
  }
}

std::map<ProblemId, std::int64_t> muting_silences(const Silences& silences,
                                                  const std::vector<Finding>& findings) {
  std::map<ProblemId, std::int64_t> covered;
  for (const auto& [id, silence] : silences) covered[id] = 0;
  for (const Finding& finding : findings) {
    if (finding.silence) covered[finding.id()] += std::ssize(subjects_of(finding));
  }
  for (const Finding& finding : findings) {
    if (finding.is_problem) covered.erase(finding.id());
  }
  return covered;
}

}  // namespace conclave::console
