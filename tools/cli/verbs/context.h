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

// From now on fail() and say() add this sentence of unread_variables() where they may be the cause.
// To be called before any thread starts.
void explain_failures_with(std::string unread_variables);
// If stderr is a terminal and --quiet is not given, this enables the UnreachableNotice.
// fail() then names the permissions that `arguments` need, so `arguments` must never be destroyed.
// To be called before any thread starts.
void comment_on_connecting(const Arguments& arguments);
// Prints the error on one line of stderr, and returns the corresponding exit status.
int fail(const Error& error);
// Marks an error as the store's answer: its "invalid argument" is a refusal (exit status 1), not a
// wrong command line (123).
Error of_store(Error error);
// Writes a line to stderr that begins with the name of this program.
void say(const std::string& text);
// Call it after each line for the user. Returns that sentence once a request has failed for a
// reason that it may explain, or what to do if the first line says that no server answers. It
// returns a text only once.
std::string take_explanation(const std::string& line);
// The height of the terminal on standard output, which may say 0; nullopt if that is no terminal.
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
// Sets user and password from --user, --password and --password-file, or from the twins of the
// first and the last. The client then says on stderr when the store stops accepting the login.
void set_login(const Arguments& arguments, TextFlag user, TextFlag file, ClientOptions& options);
// The flags for reaching the store, as environment variables for a command that may run `conclave`
// itself. Names of files become absolute, since the command may change its directory.
std::vector<std::pair<std::string, std::string>> connection_variables(const Arguments& arguments);
// Tells `conclave checkpoint` where its permit or task is, although a command between the two may
// have chosen another namespace.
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
