#include "conclave/base/text/key_namespace.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/digest.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/text.h"

namespace conclave {
namespace {

// An empty string means that the user has turned the namespace off. Suggested commands do so too.
std::optional<std::string> namespace_of_advice;

std::string flag_text(const AdvisedFlag& flag) {
  if (!flag.value) return " " + flag.name;
  // Join a value that begins with a dash to its flag with "=", or it could be taken for a flag.
  return " " + flag.name + (flag.value->starts_with('-') ? "=" : " ") + shell_word(*flag.value);
}

}  // namespace

std::string namespace_tag(std::string_view key_namespace) {
  std::string tag = "namespace-";
  for (const char letter : key_namespace.substr(0, 32)) {
    if (is_alphanumeric_or(std::string(1, letter), "-_")) tag += letter;
  }
  return tag + "-" + hex(digest_of(key_namespace));
}

bool is_bare_namespace(std::string_view key_namespace) {
  if (key_namespace.empty()) return false;
  // Beyond ASCII, nearly every character is a letter.
  const auto last = static_cast<unsigned char>(key_namespace.back());
  return last >= 0x80 || std::isalnum(last) != 0;
}

void set_namespace_of_advice(std::string key_namespace) {
  namespace_of_advice = std::move(key_namespace);
}

std::string advised_command(std::string_view verb, const std::vector<std::string>& operands,
                            const std::vector<AdvisedFlag>& flags, std::string_view key_namespace) {
  std::optional<std::string> chosen = namespace_of_advice;
  if (!key_namespace.empty()) chosen = key_namespace;
  std::string command = "conclave";
  // Role commands get no namespace flag, because roles belong to the whole cluster.
  if (chosen && !verb.starts_with("role ")) {
    command += flag_text({"--namespace", chosen});
    if (is_bare_namespace(*chosen)) command += " --bare-namespace";
  }
  command.append(" ").append(verb);
  std::string operand_words;
  for (const std::string& operand : operands) operand_words += " " + shell_word(operand);
  std::string flag_words;
  for (const AdvisedFlag& flag : flags) flag_words += flag_text(flag);
  // Any user with write access can choose a name, so the command must not parse a name as a flag.
  const bool has_dash =
      std::ranges::any_of(operands, [](const std::string& word) { return word.starts_with('-'); });
  return command + (has_dash ? flag_words + " --" + operand_words : operand_words + flag_words);
}

std::string needed_permission(const char* right, std::string_view prefix) {
  return "the user needs: " + advised_command("role grant-permission",
                                              {"ROLE", right, full_key(prefix)}, {{"--prefix"}});
}

std::string full_key(std::string_view key) {
  return namespace_of_advice.value_or("").append(key);
}

}  // namespace conclave
