#include "conclave/cli/args/line_wrap.h"

#include <algorithm>
#include <sstream>
#include <utility>
#include <vector>

#include "conclave/base/text/split.h"

namespace conclave::cli {
namespace {

struct ProseBlock {
  std::string head;  // kept as it is: the indentation, and a row's term
  std::string text;
};

ProseBlock prose_block_of(const std::string& line) {
  const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
  std::size_t text_at = indent;
  if (line.compare(indent, 2, "- ") == 0) {
    text_at = indent + 2;
  } else if (const std::size_t gap = line.find("  ", indent); indent > 0 && gap < line.size()) {
    text_at = std::min(line.find_first_not_of(' ', gap), line.size());
  }
  return {line.substr(0, text_at), line.substr(text_at)};
}

// A line continues the block above if it has no term (such as a flag) and is aligned with the
// block's text. Indented lines in a block without a term, such as commands, are not joined.
bool continues_block(const ProseBlock& above, const ProseBlock& line) {
  const auto has_term = [](const ProseBlock& block) {
    return block.head.find_first_not_of(' ') != std::string::npos;
  };
  return !above.text.empty() && !line.text.empty() && !has_term(line) &&
         line.head.size() == above.head.size() && (above.head.empty() || has_term(above));
}

// Returns the last blank at which `command` can be broken so that its first part fits, or 0.
std::size_t last_command_break(std::string_view command) {
  std::size_t found = 0;
  char quote = 0;
  const std::size_t end = std::min(command.size() - 1, kHelpColumns - 1);
  for (std::size_t at = command.find_first_not_of(' '); at < end; ++at) {
    const char letter = command[at];
    if (quote != 0) {
      if (letter == quote) quote = 0;
    } else if (letter == '\'' || letter == '"') {
      quote = letter;
    } else if (letter == '#') {
      break;
    } else if (letter == ' ' && command.find_first_of("-&|>", at) == at + 1) {
      found = at;
    }
  }
  return found;
}

}  // namespace

std::string wrapped_words(std::string head, std::string_view text, std::size_t indent) {
  std::string lines;
  std::string line = std::move(head);
  std::string_view blank;
  std::istringstream words{std::string(text)};
  for (std::string word; words >> word; blank = " ") {
    if (line.size() > indent && line.size() + blank.size() + word.size() > kHelpColumns) {
      lines.append(line, 0, line.find_last_not_of(' ') + 1).append("\n");
      line.assign(indent, ' ');
      blank = "";
    }
    line.append(blank).append(word);
  }
  return lines + line + "\n";
}

std::string wrapped_prose(std::string_view text) {
  std::vector<ProseBlock> blocks;
  while (!text.empty()) {
    ProseBlock block = prose_block_of(std::string(take_until(text, '\n')));
    if (!blocks.empty() && continues_block(blocks.back(), block)) {
      blocks.back().text.append(" ").append(block.text);
    } else {
      blocks.push_back(std::move(block));
    }
  }
  std::string wrapped;
  for (const ProseBlock& block : blocks) {
    wrapped += wrapped_words(block.head, block.text, std::min(block.head.size(), kHelpColumns / 2));
  }
  return wrapped;
}

std::string wrapped_commands(std::string_view text) {
  std::string wrapped;
  while (!text.empty()) {
    std::string line(take_until(text, '\n'));
    while (line.size() > kHelpColumns) {
      const std::size_t blank = last_command_break(line);
      if (blank == 0) break;
      wrapped.append(line, 0, blank).append(" \\\n");
      line.replace(0, blank + 1, "    ");
    }
    wrapped.append(line).append("\n");
  }
  return wrapped;
}

}  // namespace conclave::cli
