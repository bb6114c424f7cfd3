#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/format/printer.h"
#include "conclave/client/client.h"

namespace conclave::cli {

// Sets the result of unread_variables(), which fail() and say() add to errors that it may explain.
// Call this before any thread starts.
void explain_failures_with(std::string unread_variables);
// If stderr is a terminal and --quiet is not given, this enables the UnreachableNotice.
// fail() then names the permissions that `arguments` need, so `arguments` must never be destroyed.
// To be called before any thread starts.
void comment_on_connecting(const Arguments& arguments);
// Prints the error on one line of stderr, and returns the corresponding exit status.
int fail(const Error& error);
// Use this for errors from the store. It turns invalid_argument into refused (exit status 1), so
// that the error does not look like a wrong command line (123).
Error of_store(Error error);
// Writes a line to stderr that begins with the name of this program.
void say(const std::string& text);
// Returns advice to print after `line`, or "". The advice is about ignored settings, a missing
// server or missing permissions. Call this for every printed line; only one call returns advice.
std::string take_explanation(const std::string& line);
// Returns the terminal's height, which may be 0, or nullopt if stdout is not a terminal.
std::optional<std::size_t> terminal_rows();
// On a terminal, clears the screen before `text`, and truncates it to the terminal's height.
std::string as_screen(std::string text);
// Whether standard output is a terminal that understands escape sequences. Call it before any
// thread starts, since it reads the environment.
bool output_takes_escapes();
// All of standard input. Errc::io if it cannot be read, for example because it is closed.
Result<std::string> all_of_standard_input();
// Writes to standard output and flushes it. Returns the exit status; a closed pipe is a failure.
int print(const Result<std::string>& text);

std::vector<std::string> endpoints_of(const Arguments& arguments);
// Makes the client's options from the global flags. Asks for a password if a user is named without
// one.
Result<ClientOptions> client_options(const Arguments& arguments);
// Sets the login from the flags `user` and `file`, such as --user and --password-file, and from
// --password. The client then reports on stderr if the store stops accepting the login.
void set_login(const Arguments& arguments, TextFlag user, TextFlag file, ClientOptions& options);
// The flags for reaching the store, as environment variables for a command that may run `conclave`
// itself. Names of files become absolute, since the command may change its directory.
std::vector<std::pair<std::string, std::string>> connection_variables(const Arguments& arguments);
// These variables tell `conclave checkpoint` the namespace of its permit or task, because an
// intermediate `conclave` may have switched to another namespace.
inline constexpr char kPermitNamespaceVariable[] = "CONCLAVE_PERMIT_NAMESPACE";
inline constexpr char kTaskNamespaceVariable[] = "CONCLAVE_TASK_NAMESPACE";
// A client with client_options(). It connects at its first call.
Result<Client> connect(const Arguments& arguments,
                       const std::optional<std::string>& other_namespace = {});
// From --write-out and --hex, and the flags of `get`. Errors: invalid_argument.
Result<PrintOptions> print_options(const Arguments& arguments);
// For an action, such as "--list", that prints only text or JSON. Errors: invalid_argument.
Result<bool> wants_json(const Arguments& arguments, const std::string& action);
// Fills the header of a reply that is composed for printing.
void fill(etcdserverpb::ResponseHeader& out, const conclave::ResponseHeader& header);

}  // namespace conclave::cli
