#include "conclave/cli/args/secrets.h"

#include <cstring>
#include <string_view>
#include <utility>

namespace conclave::cli {
namespace {

void hide(char* text) {
  std::memset(text, '*', std::strlen(text));
}

// "ann:secret" becomes "ann:******".
void hide_after_colon(char* text) {
  if (char* colon = std::strchr(text, ':')) hide(colon + 1);
}

}  // namespace

// This need not know which flags take a value: it always treats the word after a password flag as
// that flag's value.
void hide_passwords(const Arguments& arguments, std::span<char* const> words) {
  const bool adds_user = arguments.verb != nullptr && arguments.verb->name == "user add";
  std::string_view previous;
  for (char* const word : words) {
    if (std::string_view(word) == "--") return;  // what follows is a command
    std::string_view flag = std::exchange(previous, word);
    char* value = word;
    if (char* const equals = std::strchr(word, '='); equals != nullptr && word[0] == '-') {
      flag = {word, static_cast<std::size_t>(equals - word)};
      value = equals + 1;
    }
    if (flag == "--password" || flag == "--new-user-password") hide(value);
    if (flag == "--user" || (adds_user && word == arguments.operands.at(0))) {
      hide_after_colon(value);
    }
  }
}

}  // namespace conclave::cli
