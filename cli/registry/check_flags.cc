#include "conclave/cli/registry/check_flags.h"

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/text/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/repeated_command.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/runner/health/probe.h"

namespace conclave::cli {
namespace {

constexpr std::int64_t kInARowMax = 1000;

Error wrong_check_flag(std::string_view flag, const std::string& why) {
  return {Errc::invalid_argument, "--" + std::string(flag) + why};
}

Result<HealthCheck::Pace> check_pace_of(const Arguments& arguments) {
  for (const char* flag : {"rise", "fall"}) {
    if (arguments.number(flag) < 1 || arguments.number(flag) > kInARowMax) {
      return wrong_check_flag(flag, " is a number from 1 to 1000");
    }
  }
  if (std::min(arguments.duration("check-interval"), arguments.duration("check-timeout")) <
      std::chrono::milliseconds(10)) {
    return wrong_check_flag("check-interval", " and --check-timeout are at least 10ms");
  }
  return HealthCheck::Pace{static_cast<int>(arguments.number("rise")),
                           static_cast<int>(arguments.number("fall")),
                           arguments.duration("check-interval")};
}

// A flag without effect would let the user believe that more is checked than is.
Result<void> refuse_flags_without_effect(const Arguments& arguments, const ProbeTarget& target) {
  if (arguments.has("check-status") && target.protocol != ProbeTarget::Protocol::http) {
    return wrong_check_flag("check-status", " needs --check http://… or https://…");
  }
  if (arguments.has("check-header") && target.protocol == ProbeTarget::Protocol::tcp) {
    return wrong_check_flag("check-header", " needs --check with http[s]://… or grpc[s]://…");
  }
  for (const char* flag :
       {"check-cacert", "check-server-name", "check-insecure", "check-cert", "check-key"}) {
    if (arguments.has(flag) && !target.has_tls) {
      return wrong_check_flag(flag, " needs --check https://… or grpcs://…");
    }
  }
  if (arguments.has("check-cert") != arguments.has("check-key")) {
    return wrong_check_flag("check-cert", " and --check-key go together");
  }
  if (arguments.is_set("check-insecure") && arguments.has("check-cacert")) {
    return wrong_check_flag("check-insecure", " and --check-cacert exclude each other");
  }
  return {};
}

Result<HealthCheck::Check> probe_check(const Arguments& arguments, ProbeTarget target) {
  if (const auto set = target.set_statuses(arguments.text("check-status")); !set) {
    return wrong_check_flag("check-status", ": " + set.error().message);
  }
  const std::string headers = arguments.text("check-header");
  for (std::size_t begin = 0; arguments.has("check-header") && begin <= headers.size();) {
    const std::string line = headers.substr(begin, headers.find('\0', begin) - begin);
    begin += line.size() + 1;
    if (const auto added = target.add_header(line); !added) {
      return wrong_check_flag("check-header", ": " + added.error().message);
    }
  }
  target.server_name = trimmed(arguments.text("check-server-name"));
  target.trusted_ca = arguments.text("check-cacert");
  target.certificate = arguments.text("check-cert");
  target.private_key = arguments.text("check-key");
  target.trusts_any = arguments.is_set("check-insecure");
  Result<Probe> probe = Probe::make(std::move(target));
  if (!probe) return probe.error();
  return HealthCheck::Check(
      [probe = *std::move(probe), timeout = arguments.duration("check-timeout")](
          const std::stop_token& stop) { return probe.run(timeout, stop); });
}

// A check has failed at its deadline, although it may ignore SIGTERM, or hang in the kernel on a
// dead disk. So the verdict does not wait for its end, and the next check kills what is left.
class CheckLine {
 public:
  explicit CheckLine(GuardedCommand line) : line_(std::move(line)) {}

  Result<void> run(Duration timeout, const std::stop_token& stop) {
    const Instant deadline = BootClock::now() + timeout;
    if (runs_) line_.end_now();
    std::optional<CommandEnd> end;
    if (!runs_ || await_end(deadline, stop)) {
      start_once(line_, {});
      end = await_end(deadline, stop);
      if (!end) line_.terminate();
    }
    if (runs_ && stop.stop_requested()) await_end(BootClock::now() + 2 * KillSchedule::kGrace, {});
    if (!end || BootClock::now() >= deadline) {
      return Error{Errc::io, "the check has not ended in time"};
    }
    if (!end->started) return Error{Errc::io, "the check cannot be run"};
    if (end->cause == EndCause::abandoned) {
      return Error{Errc::io, "the check's guardian was killed; start conclave again"};
    }
    const int ended = end->wait_status;
    const int status = WIFEXITED(ended) ? WEXITSTATUS(ended) : 128 + WTERMSIG(ended);
    if (status == 0) return {};
    return Error{Errc::io, "the check has ended with " + std::to_string(status)};
  }

 private:
  std::optional<CommandEnd> await_end(Instant deadline, const std::stop_token& stop) {
    const std::optional<CommandEnd> end = cli::await_end(line_, stop, deadline);
    runs_ = !end;
    return end;
  }

  GuardedCommand line_;
  bool runs_ = false;
};

bool names_a_program(const std::string& word) {
  if (word.find('/') != word.npos) return ::access(word.c_str(), X_OK) == 0;
  const char* const path = ::secure_getenv("PATH");
  for (std::string_view rest = path != nullptr ? path : ""; !rest.empty();) {
    std::string file(rest.substr(0, rest.find(':')));
    rest.remove_prefix(std::min(file.size() + 1, rest.size()));
    if (::access(file.append("/").append(word).c_str(), X_OK) == 0) return true;
  }
  return false;
}

// What looks like an address of an unknown kind is a shell line if it can succeed as one.
bool is_check_address(std::string_view text) {
  if (!ProbeTarget::is_address(text)) return false;
  text = trimmed(text);
  if (text.starts_with("http") || text.starts_with("tcp:") || ProbeTarget::parse(text)) return true;
  return text.find("||") == text.npos && text.find("; ") == text.npos &&
         !names_a_program(std::string(text.substr(0, text.find_first_of(" \t"))));
}

Result<HealthCheck::Check> line_check(const Invocation& invocation, const std::string& text) {
  // Blanks, as of "$PROGRAM $FLAGS", are a shell line; but they must not make a leader.
  const bool is_blank = trimmed(text).empty();
  if (text.empty() || (is_blank && invocation.arguments.verb->name != "register")) {
    return wrong_check_flag("check",
                            " takes an address, as http://HOST:PORT/PATH, or a shell line");
  }
  if (is_blank) say("--check is blank, and so always succeeds");
  auto line =
      GuardedCommand::prepare({"/bin/sh", "-c", text}, {.repeated = true, .outlasts_readers = true},
                              invocation.command_line);
  if (!line) return line.error();
  return HealthCheck::Check([line = std::make_shared<CheckLine>(*std::move(line)),
                             timeout = invocation.arguments.duration("check-timeout")](
                                const std::stop_token& stop) { return line->run(timeout, stop); });
}

}  // namespace

Result<std::optional<HealthCheck>> prepare_health_check(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const Result<HealthCheck::Pace> pace = check_pace_of(arguments);
  if (!pace) return pace.error();
  const std::string what = arguments.text("check");
  const bool is_address = is_check_address(what);
  const Result<ProbeTarget> target = is_address ? ProbeTarget::parse(what) : ProbeTarget{};
  if (!target) return wrong_check_flag("check", ": " + target.error().message);
  if (const auto good = refuse_flags_without_effect(arguments, *target); !good) return good.error();
  if (!arguments.has("check")) return std::optional<HealthCheck>();
  auto check = is_address ? probe_check(arguments, *target) : line_check(invocation, what);
  if (!check) return check.error();
  return std::optional(HealthCheck(*pace, *std::move(check)));
}

}  // namespace conclave::cli
