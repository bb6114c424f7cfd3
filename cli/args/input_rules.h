#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// The rules for the words of a command line, the same for all verbs. Words come from files and web
// pages, and bring along characters that nobody sees. These are taken off where that cannot change
// what is meant. A name is refused instead: another program may be using it as it is.
enum class InputKind : std::uint8_t {
  verbatim,   // keys, values, labels
  name,       // no control or invisible characters, no blanks around it
  login,      // NAME or NAME:PASSWORD
  line,       // a password, a path, a shell line: a byte order mark and one line end are taken off
  word,       // an address, a number, a time, a choice: all blanks around it are taken off
  addresses,  // the same, and line ends separate as commas do
  prefix,     // of keys: any bytes, but no byte order mark before and no CR after them
  seconds,    // a time, which becomes its number of seconds
};

// The kind follows from the flag's name, and from the operand's word in Verb::operands. So a new
// verb that uses the usual ones has the rules, too.
InputKind kind_of_flag(const Flag& flag);
InputKind kind_of_operand(const Verb& verb, std::size_t index);
// For messages: "the name", "the service".
std::string subject_of_operand(const Verb& verb, std::size_t index);

// The items of a list, empty ones too, without the blanks and line ends around them.
std::vector<std::string_view> items_of(std::string_view text, char separator);

// What in a flag's value must pass as InputKind::name. `text` has NUL between repeated tags. The
// items of a list are used without the blanks and line ends around them, so those do not count.
std::vector<std::string_view> names_in(const Verb& verb, const Flag& flag, std::string_view text);

// Whether this verb, or this flag of it, works only on what is stored already, and so can make no
// twin. Then any name passes, so that what is stored under a wrong one can be finished and cleared.
bool takes_any_name(const Verb& verb);
bool takes_any_name(const Verb& verb, const Flag& flag);

// The text as it is meant. Errors: invalid_argument; the message begins with `subject`, and never
// has a password.
Result<std::string> as_meant(InputKind kind, std::string_view text, const std::string& subject);

// The API carries the names of users and roles, and passwords, as UTF-8: the store could not read a
// request with other bytes. So this also holds where any name passes. Errors: invalid_argument.
Result<void> check_encoding(const Verb& verb, std::size_t index, std::string_view operand);
Result<void> check_new_password(std::string_view password);

// The first line of a password file, in any form of saved_text(). Empty: there is none.
std::string password_in(std::string_view bytes);

}  // namespace conclave::cli
