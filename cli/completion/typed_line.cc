#include "conclave/cli/completion/typed_line.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

// `word`: "--name", "--name=value" or "-n".
const Flag* typed_flag(std::span<const Flag> flags, std::string_view word) {
  const auto found = std::ranges::find_if(flags, [word](const Flag& flag) {
    return word.starts_with("--") ? word.substr(2, word.find('=') - 2) == flag.name
                                  : word.size() == 2 && word[1] == flag.letter;
  });
  return found == flags.end() ? nullptr : &*found;
}

// What the whole words of a line amount to.
struct LineSoFar {
  const Verb* verb = nullptr;
  std::string group{};  // "lease ", until the verb is known
  std::size_t operands = 0;
  const Flag* awaits_value = nullptr;
  bool is_in_command = false;
  std::vector<std::string> global_words{};

  const Flag* flag(std::string_view word) const {
    const Flag* const own = verb == nullptr ? nullptr : typed_flag(verb->flags, word);
    return own != nullptr ? own : typed_flag(global_flags(), word);
  }
};

LineSoFar read_so_far(const std::vector<std::string>& words, std::span<const Verb> verbs) {
  LineSoFar read;
  bool is_global = false;
  for (const std::string& word : words) {
    if (read.awaits_value != nullptr) {
      read.awaits_value = nullptr;
      if (is_global) read.global_words.push_back(word);
    } else if (word == "--") {
      read.is_in_command = true;
      break;
    } else if (word.starts_with('-')) {
      const Flag* const flag = read.flag(word);
      is_global = typed_flag(global_flags(), word) != nullptr;
      if (is_global) read.global_words.push_back(word);
      const bool has_value = word.find('=') != std::string::npos;
      if (flag != nullptr && flag->kind != ValueKind::boolean && !has_value) {
        read.awaits_value = flag;
      }
    } else if (read.verb != nullptr) {
      ++read.operands;
    } else if (word != "help") {
      const auto found = std::ranges::find(verbs, read.group + word, &Verb::name);
      if (found != verbs.end()) read.verb = &*found;
      read.group.append(word).append(" ");
    }
  }
  return read;
}

std::vector<Completion> verb_completions(std::span<const Verb> verbs, const std::string& group) {
  std::vector<Completion> completions;
  for (const Verb& verb : verbs) {
    if (!verb.name.starts_with(group)) continue;
    const std::string_view rest = verb.name.substr(group.size());
    const std::string_view word = rest.substr(0, rest.find(' '));
    if (std::ranges::find(completions, word, &Completion::word) != completions.end()) continue;
    completions.push_back({std::string(word), std::string(word == rest ? verb.summary : verb.job)});
  }
  if (group.empty()) completions.push_back({"help", "say more about a command"});
  return completions;
}

std::vector<Completion> flag_completions(const Verb* verb) {
  std::vector<Completion> completions{{"--help", "say more about this command"}};
  for (const auto flags :
       {verb == nullptr ? std::span<const Flag>() : verb->flags, global_flags()}) {
    for (const Flag& flag : flags) {
      completions.push_back({"--" + std::string(flag.name), std::string(flag.help)});
    }
  }
  return completions;
}

// Within quotes some characters cannot be escaped in the same way for both kinds.
std::optional<std::string> for_bash(std::string_view rest, bool is_in_quotes) {
  if (is_in_quotes) {
    if (rest.find_first_of("'\"\\$`!") != std::string_view::npos) return std::nullopt;
    return std::string(rest);
  }
  std::string out;
  for (const char letter : rest) {
    const auto byte = static_cast<unsigned char>(letter);
    const bool is_plain = byte >= 0x80 || std::isalnum(byte) != 0 ||
                          std::string_view("-_./+,@%").find(letter) != std::string_view::npos;
    if (!is_plain) out += '\\';
    out += letter;
  }
  return out;
}

}  // namespace

TypedLine typed_line(std::string_view line) {
  TypedLine typed;
  char quote = 0;
  bool is_in_word = false;
  for (std::size_t at = 0; at < line.size(); ++at) {
    const char letter = line[at];
    if (quote == 0 && std::isspace(static_cast<unsigned char>(letter)) != 0) {
      if (std::exchange(is_in_word, false)) typed.words.push_back(std::exchange(typed.begun, {}));
      continue;
    }
    if (letter == '\\' && quote != '\'') {
      ++at;
      if (at == line.size() || line[at] == '\n') continue;
      typed.begun += line[at];
    } else if (letter == quote) {
      quote = 0;
    } else if (quote == 0 && (letter == '\'' || letter == '"')) {
      quote = letter;
    } else {
      typed.begun += letter;
    }
    is_in_word = true;
  }
  if (!typed.words.empty()) typed.words.erase(typed.words.begin());
  typed.is_in_quotes = quote != 0;
  return typed;
}

Completions completions_of(const TypedLine& line, std::span<const Verb> verbs) {
  const LineSoFar read = read_so_far(line.words, verbs);
  Completions next{.completions = {}, .global_flags = read.global_words};
  if (read.is_in_command) return next;
  const Flag* flag = read.awaits_value;
  if (flag == nullptr && line.begun.starts_with('-')) {
    const std::size_t equals = line.begun.find('=');
    if (equals == std::string::npos) return {.completions = flag_completions(read.verb)};
    flag = read.flag(line.begun);
    if (flag == nullptr) return next;
    next.before_name = line.begun.substr(0, equals + 1);
  }
  if (flag != nullptr) {
    next.recipe = flag->recipe;
    if (const std::size_t comma = line.begun.rfind(','); comma != std::string::npos) {
      next.before_name = line.begun.substr(0, comma + 1);
    }
  } else if (read.verb == nullptr) {
    next.completions = verb_completions(verbs, read.group);
  } else if (read.operands == 0) {
    next.recipe = read.verb->recipe;
    if (read.verb->name == "completion") next.completions = {{"bash"}, {"zsh"}, {"fish"}};
  }
  return next;
}

std::optional<Shell> shell_named(std::string_view name) {
  if (name == "bash") return Shell::bash;
  if (name == "zsh") return Shell::zsh;
  if (name == "fish") return Shell::fish;
  return std::nullopt;
}

std::string answer_for(Shell shell, const TypedLine& line,
                       const std::vector<Completion>& completions) {
  std::string out;
  for (const Completion& completion : completions) {
    // A name from the store may have line ends, or steer the terminal.
    if (!completion.word.starts_with(line.begun) || printable(completion.word) != completion.word)
      continue;
    if (shell != Shell::bash) {
      out.append(completion.word).append("\t").append(completion.meaning).append("\n");
    } else if (const auto rest =
                   for_bash(completion.word.substr(line.begun.size()), line.is_in_quotes)) {
      out.append(*rest).append("\n");
    }
  }
  return out;
}

}  // namespace conclave::cli
