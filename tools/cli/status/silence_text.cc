#include "conclave/cli/status/silence_text.h"

#include <vector>

#include "conclave/base/text/display.h"

namespace conclave::cli {

std::string problem_text(const console::ProblemId& id) {
  std::vector<std::string> words = id.words();
  for (std::string& word : words) word = shell_word(printable(word));
  // A name from the store is untrusted, and must not become a flag if it begins with a dash.
  return (id.name.starts_with('-') ? "-- " : "") + joined(words, " ");
}

std::string silence_text(const console::Silence& silence) {
  const std::string until = utc_text(silence.until_ms / 1'000, "%F %R UTC");
  return printable("silenced by " + silence.author + " until " + until + ": " + silence.reason);
}

Json with_silence(Json out, const console::Silence& silence) {
  out.add("author", silence.author).add("reason", silence.reason);
  return out.add("until_ms", silence.until_ms);
}

std::string subject_of(const console::Finding& finding) {
  std::string plural(name_of(finding.section));
  if (finding.name.empty()) return plural;
  const bool is_member = finding.section == console::Section::cluster;
  return (is_member ? "member" : plural.substr(0, plural.size() - 1)) + " " + finding.name;
}

Json finding_json(const console::Finding& finding) {
  Json out = Json::object().add("problem", finding.is_problem);
  out.add("section", name_of(finding.section)).add("name", finding.name).add("kind", finding.kind);
  out.add("text", finding.text).add("since_ms", finding.since_ms);
  if (finding.silence) out.add("silence", with_silence(Json::object(), *finding.silence));
  if (!finding.not_silenced.empty()) out.add("not_silenced", finding.not_silenced);
  return out;
}

}  // namespace conclave::cli
