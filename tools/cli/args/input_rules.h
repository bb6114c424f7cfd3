#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Applies the rules that ValueKind describes to one word of a command line.

// The text without the characters that its kind loses.
std::string cleaned_input(ValueKind kind, std::string_view text);

// The warning that the text deserves; empty if it deserves none. Errors: invalid_argument if its
// kind refuses it. Both begin with `subject`, and never contain a password.
Result<std::string> warning_about(ValueKind kind, std::string_view text,
                                  const std::string& subject);

// The parts of a text between the separators, empty ones too, without the blanks and line ends
// around them.
std::vector<std::string_view> items_of(std::string_view text, char separator);

// The API carries passwords as UTF-8, so the store could not read a request with other bytes.
// Errors: invalid_argument.
Result<void> check_new_password(std::string_view password);

// The first line of a password file, in any form of saved_text(). Empty: there is none.
std::string password_in(std::string_view bytes);

}  // namespace conclave::cli
