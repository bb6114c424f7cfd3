#include "conclave/cli/status/silence_text.h"

#include <vector>

#include "conclave/base/text/display.h"

namespace conclave::cli {

std::string problem_text(const console::ProblemId& id) {
  std::vector<std::string> words = id.words();
  for (std::string& word : words) word = shell_word(printable(word));
  // Anybody who may write can choose a name, which must not become a flag of the command.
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

}  // namespace conclave::cli
