#include "conclave/cli/verbs/context.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <mutex>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/terminal_text.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/password_copy.h"
#include "conclave/cli/args/requests.h"
#include "conclave/cli/args/secrets.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/verbs/recipe_permissions.h"
#include "conclave/client/core/failure_text.h"
#include "conclave/client/endpoint.h"
#include "conclave/client/grpc/process_settings.h"
#include "conclave/client/settings/variables.h"
#include "conclave/runner/exit_status.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/supervisor/unreachable_notice.h"

namespace conclave::cli {
namespace {

constexpr const char* kLoginAdvice = "; authentication is on, so log in (--user)";
constexpr const char* kNoServerAdvice =
    "start a server with conclaved, or name another with --endpoints or CONCLAVE_ENDPOINTS";

// Recipes and bridges report errors as plain text, without an Error::reason. So the client's
// callback records here why requests fail, and the next printed line gets the matching advice.
struct Advice {
  const Arguments* command = nullptr;  // used to tell which permissions the user lacks
  std::string settings_hint;           // why the command may be asking the wrong store
  std::shared_ptr<runner::UnreachableNotice> unreachable_notice;  // null if the user gets none
  std::atomic<bool> may_be_wrong_store = false;
  std::atomic<bool> has_said_line = false;  // since the client was set up
  std::mutex mutex;
  std::string login_demand;  // under the mutex; the text of the last error login_required
  Error refusal{};           // under the mutex; the last error missing_right
};
Advice& advice() {
  static Advice all;
  return all;
}

bool points_to_wrong_store(const Error& error) {
  return status_of(error.code) == ExitStatus::unreachable ||
         error.reason == ErrorReason::login_required ||
         error.reason == ErrorReason::cluster_unhealthy;
}

void note_failed_request(const Error& error) {
  if (points_to_wrong_store(error)) advice().may_be_wrong_store = true;
  // A recipe may have printed its error already, and will not repeat it, so print the advice now.
  const std::string more = advice().has_said_line ? take_explanation("") : "";
  if (!more.empty()) remark(more);
  const std::lock_guard lock(advice().mutex);
  if (error.reason == ErrorReason::login_required) advice().login_demand = error.message;
  if (error.reason == ErrorReason::missing_right) advice().refusal = error;
}

// Whether `line` quotes the last login_required error. Other lines must not get the login advice.
bool quotes_login_demand(const std::string& line) {
  const std::lock_guard lock(advice().mutex);
  return !advice().login_demand.empty() && line.ends_with(advice().login_demand);
}

// Returns advice on permissions if `line` quotes a denial. Commands that retry never call fail().
std::string permissions_to_explain(const std::string& line) {
  const std::lock_guard lock(advice().mutex);
  const Error& refusal = advice().refusal;
  if (advice().command == nullptr || !line.contains(refusal.message)) return "";
  const std::string text = with_needed_permissions(*advice().command, refusal).message;
  return text == refusal.message || line.contains(" needs: ") ? "" : text;
}

bool can_be_read_again(const std::string& path) {
  const Result<FilePlace> place = find_place(path);
  // After su or sudo, the file in /proc is unreadable, and the password came from its shared copy.
  const bool is_out_of_reach = path.starts_with("/proc/") && ::access(path.c_str(), R_OK) != 0;
  return path != "-" && place && !place->in_place && !is_out_of_reach;
}

// Client::connect() would notice these mistakes too, but could not name the settings file's line.
Result<void> check_settings_of_file(const Arguments& arguments) {
  const auto wrong = [&](FlagId flag, const std::string& complaint) {
    return Error{Errc::io, printable(arguments.origin(flag) + complaint)};
  };
  const std::vector<std::string> endpoints = arguments.list(kEndpointsFlag);
  if (endpoints.empty() && arguments.is_from_settings_file(kEndpointsFlag)) {
    return wrong(kEndpointsFlag, " names no address");
  }
  for (const std::string& endpoint : endpoints) {
    const auto parsed = client::parse_endpoint(endpoint);
    if (!parsed && arguments.is_from_settings_file(kEndpointsFlag))
      return wrong(kEndpointsFlag, ": " + parsed.error().message);
  }
  for (const TextFlag flag : {kCacertFlag, kCertFlag, kKeyFlag}) {
    if (!arguments.is_from_settings_file(flag)) continue;
    const std::string path = arguments.get(flag);
    if (::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0) {
      const std::string reason = std::generic_category().message(errno);
      return wrong(flag, (": " + path).append(": cannot be read: ").append(reason));
    }
    const TextFlag partner = flag == kCertFlag ? kKeyFlag : kCertFlag;
    if (flag != kCacertFlag && !arguments.has(partner))
      return wrong(flag, " needs " + variable_of(partner));
  }
  return {};
}

}  // namespace

void explain_failures_with(std::string unread_variables) {
  advice().settings_hint = std::move(unread_variables);
}

void comment_on_connecting(const Arguments& arguments) {
  // Give no advice on permissions for `mirror`, whose errors may come from the other cluster.
  if (arguments.verb->name != "mirror") advice().command = &arguments;
  if (advice().settings_hint.empty() && arguments.takes(kEndpointsFlag) &&
      !arguments.has(kEndpointsFlag) && ::access("/etc/conclave/member.pem", F_OK) == 0) {
    advice().settings_hint =
        "this machine is a member, but has no client's settings; load admin.env, which your "
        "workstation has, or connect this machine with conclave setup client";
  }
  // Report slow connections only on a terminal. Under cron, every line would become an email.
  if (::isatty(STDERR_FILENO) != 1) return;
  if (arguments.takes(kQuietFlag) && arguments.get(kQuietFlag)) return;
  advice().unreachable_notice = std::make_shared<runner::UnreachableNotice>(
      arguments.get(kEndpointsFlag), [](const std::string& line) {
        // Skip the notice if the verb has already printed a line, which reported the outage.
        if (!advice().has_said_line) try_to_tell("conclave: " + line);
      });
}

int fail(const Error& error) {
  const Arguments* const command = advice().command;
  std::string text =
      command != nullptr ? with_needed_permissions(*command, error).message : error.message;
  if (error.reason == ErrorReason::login_required) text += kLoginAdvice;
  const bool may_explain = points_to_wrong_store(error) || advice().may_be_wrong_store;
  if (may_explain && error.code != Errc::invalid_argument && !advice().settings_hint.empty()) {
    text += " (" + advice().settings_hint + ")";
  } else if (client::tells_of_no_server(text) && !advice().has_said_line) {
    text.append("; ").append(kNoServerAdvice);
  }
  text = without_steering(naming_invisible_character(std::move(text)), "\t\n");
  std::fprintf(stderr, "Error: %s\n", abridged_message(std::move(text)).c_str());
  return static_cast<int>(status_of(error.code));
}

Error of_store(Error error) {
  if (error.code == Errc::invalid_argument) error.code = Errc::refused;
  return error;
}

std::string take_explanation(const std::string& line) {
  static std::atomic<bool> is_taken = false;
  const bool is_first_line = !advice().has_said_line.exchange(true);
  std::string text = advice().may_be_wrong_store ? advice().settings_hint : "";
  const bool lacks_server = is_first_line && client::tells_of_no_server(line);
  if (lacks_server && advice().settings_hint.empty()) text = kNoServerAdvice;
  if (text.empty()) text = permissions_to_explain(line);
  return !text.empty() && !is_taken.exchange(true) ? text : "";
}

void say(const std::string& text) {
  std::fprintf(stderr, "conclave: %s%s\n", without_steering(text, "\t\n").c_str(),
               quotes_login_demand(text) ? kLoginAdvice : "");
  if (const std::string more = take_explanation(text); !more.empty()) say(more);
}

std::optional<std::size_t> terminal_rows() {
  winsize size{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0) return std::nullopt;
  return size.ws_row;
}

std::string as_screen(std::string text) {
  const std::optional<std::size_t> rows = terminal_rows();
  if (!rows) return text;
  const auto lines = static_cast<std::size_t>(std::ranges::count(text, '\n'));
  // Leave the last row free for the cursor.
  if (*rows >= 3 && lines >= *rows) {
    std::size_t end = 0;
    for (std::size_t line = 2; line < *rows; ++line) end = text.find('\n', end) + 1;
    text.replace(end, text.npos, formatted("  … and {} more lines\n", lines - *rows + 2));
  }
  return "\x1b[H\x1b[J" + text;
}

bool output_takes_escapes() {
  return terminal_rows().has_value() && client::process_variable("TERM") != "dumb";
}

Result<std::string> all_of_standard_input() {
  Result<std::string> text = read_limited(std::cin);
  if (std::ferror(stdin) != 0) return Error{Errc::io, "cannot read standard input"};
  return text;
}

int print(const Result<std::string>& text) {
  if (!text) return fail(text.error());
  if (std::fwrite(text->data(), 1, text->size(), stdout) != text->size() ||
      std::fflush(stdout) != 0) {
    return fail({Errc::io, "cannot write to standard output"});
  }
  return 0;
}

std::vector<std::string> endpoints_of(const Arguments& arguments) {
  return arguments.list(kEndpointsFlag);
}

Result<ClientOptions> client_options(const Arguments& arguments) {
  // gRPC would log a failed handshake to stderr, which our own error message already reports. The
  // guardian was forked before this line, so the command does not inherit the variable.
  ::setenv("GRPC_VERBOSITY", "NONE", 0);  // NOLINT(concurrency-mt-unsafe): one thread yet
  if (arguments.settings_error) return *arguments.settings_error;
  if (const Result<void> good = check_settings_of_file(arguments); !good) return good.error();
  ClientOptions options;
  options.endpoints = endpoints_of(arguments);
  if (options.endpoints.empty()) {
    return usage_error("--endpoints names no address");
  }
  options.key_namespace = arguments.get(kNamespaceFlag);
  options.bare_namespace = true;  // parse_with_settings() has checked the namespace
  options.auto_sync_interval = arguments.get(kAutoSyncIntervalFlag);
  options.dial_timeout = arguments.get(kDialTimeoutFlag);
  options.request_timeout = arguments.get(kCommandTimeoutFlag);
  options.tls.ca_file = arguments.get(kCacertFlag);
  options.tls.cert_file = arguments.get(kCertFlag);
  options.tls.key_file = arguments.get(kKeyFlag);
  set_login(arguments, kUserFlag, kPasswordFileFlag, options);
  options.on_request_failed = note_failed_request;
  options.on_clusters_differ = [](const std::string& line) { say("warning: " + printable(line)); };
  options.on_warning = options.on_clusters_differ;
  const bool has_password =
      arguments.has(kPasswordFlag) || options.user != arguments.get(kUserFlag);
  if (!options.user.empty() && !has_password) {
    if (::isatty(STDIN_FILENO) != 1 && !UniqueFd(::open("/dev/tty", O_RDWR | O_CLOEXEC)).valid()) {
      say("hint: there is no terminal, so the password is read from standard input; give it with "
          "--password-file");
    }
    const char* typed = ::getpass("Password: ");  // NOLINT(concurrency-mt-unsafe): one thread yet
    if (typed == nullptr) return usage_error("--user needs --password or --password-file");
    // Without a terminal the answer comes from standard input, which may have Windows line ends.
    options.password = password_in(typed);
    options.fallback_password = typed;
  }
  advice().has_said_line = false;
  if (const auto notice = advice().unreachable_notice) {
    options.on_event = [notice](const ClientEvent& event) { notice->observe(event); };
    // Other verbs may run a check or a hook first, so time their notice from the first failure.
    const std::string_view verb = arguments.verb->name;
    if (verb == "lock" || verb == "semaphore" || verb == "once") notice->start_timer();
  }
  return options;
}

void set_login(const Arguments& arguments, TextFlag user, TextFlag file, ClientOptions& options) {
  options.user = arguments.get(user);
  if (user == kUserFlag && arguments.has(kPasswordFlag)) {
    options.password = arguments.get(kPasswordFlag);
    options.fallback_password = arguments.raw_text(kPasswordFlag);
  } else if (const std::size_t colon = options.user.find(':'); colon != std::string::npos) {
    const std::string given = arguments.raw_text(user);
    options.password = options.user.substr(colon + 1);
    options.fallback_password = given.substr(given.find(':') + 1);
    options.user.resize(colon);
  }
  if (arguments.has(file) && can_be_read_again(arguments.get(file))) {
    options.password_file = arguments.get(file);
  }
  const std::string remedy = options.password_file.empty()
                                 ? "restart with the current password"
                                 : "write the current password into " + options.password_file;
  options.on_login_refused = [name = printable(options.user), remedy](const Error& error) {
    say("the cluster refuses the login of " + name + " (" + error.message + "); " + remedy);
  };
}

std::vector<std::pair<std::string, std::string>> connection_variables(const Arguments& arguments) {
  std::vector<std::pair<std::string, std::string>> variables;
  // Do not export values from the settings file, because a child `conclave` reads that file itself.
  const auto is_given = [&](FlagId flag) {
    return arguments.has(flag) && !arguments.is_from_settings_file(flag);
  };
  for (const FlagId flag : std::array<FlagId, 3>{kEndpointsFlag, kDialTimeoutFlag, kUserFlag}) {
    if (is_given(flag)) variables.emplace_back(variable_of(flag), arguments.raw_text(flag));
  }
  // A password from a file or a pipe stays out of the environment. The other password variable is
  // set to "", so that the command does not inherit a conflicting value.
  std::vector<TextFlag> files{kCacertFlag, kCertFlag, kKeyFlag};
  if (is_given(kPasswordFileFlag)) {
    variables.emplace_back(variable_of(kPasswordFlag), "");
    if (can_be_read_again(arguments.get(kPasswordFileFlag))) {
      files.push_back(kPasswordFileFlag);
    } else {
      static const std::string kept = keep_password_in_memory(arguments.raw_text(kPasswordFlag));
      static const std::string key = share_password_copy(kept, arguments.raw_text(kPasswordFlag));
      variables.emplace_back(variable_of(kPasswordFileFlag), kept);
      variables.emplace_back(kPasswordCopyVariable, key);
    }
  } else if (is_given(kUserFlag) ||
             (arguments.has(kUserFlag) && !arguments.has(kPasswordFileFlag) &&
              is_given(kPasswordFlag))) {
    variables.emplace_back(variable_of(kPasswordFlag), arguments.raw_text(kPasswordFlag));
    variables.emplace_back(variable_of(kPasswordFileFlag), "");
  }
  for (const TextFlag flag : files) {
    if (!is_given(flag)) continue;
    std::error_code unknown;  // on failure, the name is kept
    const auto path = std::filesystem::absolute(arguments.get(flag), unknown);
    variables.emplace_back(variable_of(flag), unknown ? arguments.get(flag) : path.string());
  }
  return variables;
}

Result<Client> connect(const Arguments& arguments,
                       const std::optional<std::string>& other_namespace) {
  auto options = client_options(arguments);
  if (!options) return options.error();
  if (other_namespace) options->key_namespace = *other_namespace;
  if (advice().unreachable_notice) advice().unreachable_notice->start_timer();
  client::keep_grpc_until_exit();
  return Client::connect(std::move(*options));
}

Result<PrintOptions> print_options(const Arguments& arguments) {
  PrintOptions options;
  options.hex = arguments.get(kHexFlag);
  if (arguments.takes(kPrintValueOnlyFlag)) {
    options.value_only = arguments.get(kPrintValueOnlyFlag);
    options.count_only = arguments.get(kCountOnlyFlag);
  }
  return with_format(arguments.get(kWriteOutFlag), options);
}

Result<bool> wants_json(const Arguments& arguments, const std::string& action) {
  const std::string format = arguments.get(kWriteOutFlag);
  if (format == "simple" || format == "json") return format == "json";
  return usage_error(action + " goes with --write-out simple or json");
}

void fill(etcdserverpb::ResponseHeader& out, const ResponseHeader& header) {
  out.set_cluster_id(header.cluster_id);
  out.set_member_id(header.member_id);
  out.set_revision(header.revision);
  out.set_raft_term(header.raft_term);
}

}  // namespace conclave::cli
