#include "conclave/console/reading/silence_rules.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>

namespace conclave::console {
namespace {

std::vector<std::string> subjects_of(const Finding& finding) {
  return finding.subjects.empty() ? std::vector{std::string()} : finding.subjects;
}

summary::Extent counted(const std::vector<std::string>& subjects) {
  summary::Extent extent;
  for (const std::string& subject : subjects) ++extent[subject];
  return extent;
}

std::optional<std::string> first_uncovered(const Finding& finding, const Silence& silence) {
  // Release 0.9 wrote silences with `subjects`, but without `extent`.
  const bool is_former = silence.extent.empty();
  const summary::Extent accepted = is_former ? counted(silence.subjects) : silence.extent;
  const summary::Extent now = is_former ? counted(subjects_of(finding)) : extent_of(finding);
  for (const auto& [origin, level] : now) {
    if (finding.began_at.contains(origin) && finding.began_at.at(origin) < silence.revision)
      continue;
    if (!accepted.contains(origin) || level > accepted.at(origin)) return origin;
  }
  return std::nullopt;
}

}  // namespace

summary::Extent extent_of(const Finding& finding) {
  return finding.extent.empty() ? counted(subjects_of(finding)) : finding.extent;
}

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
    const Silence wanted{.subjects = problems.at(finding.id()), .extent = finding.extent};
    finding.subjects_digest = std::hash<std::string>()(wanted.encode());
    const auto found = silences.find(finding.id());
    if (found == silences.end()) continue;
    if (const std::optional<std::string> added = first_uncovered(finding, found->second)) {
      finding.not_silenced = added->empty() ? "this cause" : *added;
    } else {
      finding.is_problem = false;
      finding.silence = found->second;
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
