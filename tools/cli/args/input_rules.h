#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Strips stray characters, such as a trailing CR, from `text`. ValueKind has each kind's rule.
std::string cleaned_input(ValueKind kind, std::string_view text);

// Checks `text` against the rules of its kind. Returns a warning, or "" if the text is fine.
// Errors: invalid_argument. All messages begin with `subject`, and never contain a password.
Result<std::string> warning_about(ValueKind kind, std::string_view text,
                                  const std::string& subject);

// Splits `text` at `separator`, and trims white space from each item. Empty items are kept.
std::vector<std::string_view> items_of(std::string_view text, char separator);

// Fails with invalid_argument unless `password` is UTF-8. The API carries passwords as UTF-8, so
// the store could not parse a request with other bytes.
Result<void> check_new_password(std::string_view password);

// Decodes a password file with saved_text(), and returns its first line, which may be empty.
std::string password_in(std::string_view bytes);

}  // namespace conclave::cli
