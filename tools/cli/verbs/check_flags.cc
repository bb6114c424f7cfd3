#include "conclave/cli/verbs/check_flags.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/text/text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/runner/health/probe.h"
#include "conclave/runner/hooks/hook_file.h"

namespace conclave::cli {
namespace {

constexpr std::int64_t kInARowMax = 1000;

Error wrong_check_flag(FlagId flag, const std::string& why) {
  return usage_error(dashed(flag) + why);
}

Result<runner::CheckOptions::Pace> check_pace_of(const Arguments& arguments) {
  for (const NumberFlag flag : {kRiseFlag, kFallFlag}) {
    if (arguments.get(flag) < 1 || arguments.get(flag) > kInARowMax) {
      return wrong_check_flag(flag, " is a number from 1 to 1000");
    }
  }
  if (std::min(arguments.get(kCheckIntervalFlag), arguments.get(kCheckTimeoutFlag)) <
      std::chrono::milliseconds(10)) {
    return wrong_check_flag(kCheckIntervalFlag, " and --check-timeout are at least 10ms");
  }
  return runner::CheckOptions::Pace{static_cast<int>(arguments.get(kRiseFlag)),
                                    static_cast<int>(arguments.get(kFallFlag)),
                                    arguments.get(kCheckIntervalFlag)};
}

// Rejects --check-* flags that no check uses, because the user would believe that they apply.
Result<void> refuse_flags_without_effect(const Arguments& arguments,
                                         const std::vector<runner::CheckTarget>& checks) {
  bool has_http = false;
  bool has_headers = false;
  bool has_tls = false;
  for (const runner::CheckTarget& check : checks) {
    const auto* const target = std::get_if<ProbeTarget>(&check);
    if (target == nullptr) continue;
    has_http = has_http || target->protocol == ProbeTarget::Protocol::http;
    has_headers = has_headers || target->protocol != ProbeTarget::Protocol::tcp;
    has_tls = has_tls || target->has_tls;
  }
  if (arguments.has(kCheckStatusFlag) && !has_http) {
    return wrong_check_flag(kCheckStatusFlag, " needs --check http://… or https://…");
  }
  if (arguments.has(kCheckHeaderFlag) && !has_headers) {
    return wrong_check_flag(kCheckHeaderFlag, " needs --check with http[s]://… or grpc[s]://…");
  }
  for (const FlagId flag :
       std::array<FlagId, 5>{kCheckCacertFlag, kCheckServerNameFlag, kCheckInsecureFlag,
                             kCheckCertFlag, kCheckKeyFlag}) {
    if (arguments.has(flag) && !has_tls) {
      return wrong_check_flag(flag, " needs --check https://… or grpcs://…");
    }
  }
  return {};
}

Result<ProbeTarget> with_probe_flags(const Arguments& arguments, ProbeTarget target) {
  if (const auto set = target.set_statuses(arguments.get(kCheckStatusFlag)); !set) {
    return wrong_check_flag(kCheckStatusFlag, ": " + set.error().message);
  }
  for (const std::string& line : arguments.get(kCheckHeaderFlag)) {
    if (const auto added = target.add_header(line); !added) {
      return wrong_check_flag(kCheckHeaderFlag, ": " + added.error().message);
    }
  }
  target.server_name = trimmed(arguments.get(kCheckServerNameFlag));
  target.trusted_ca = arguments.get(kCheckCacertFlag);
  target.certificate = arguments.get(kCheckCertFlag);
  target.private_key = arguments.get(kCheckKeyFlag);
  target.trusts_any = arguments.get(kCheckInsecureFlag);
  return target;
}

// Whether --check is a URL. Text with an unknown scheme is a shell line if it could succeed as one.
bool is_check_address(std::string_view text) {
  if (!ProbeTarget::is_address(text)) return false;
  text = trimmed(text);
  if (text.starts_with("http") || text.starts_with("tcp:") || ProbeTarget::parse(text)) return true;
  return !text.contains("||") && !text.contains("; ") &&
         !runner::why_cannot_start(std::string(text.substr(0, text.find_first_of(" \t")))).empty();
}

// `what` is one value of --check.
Result<runner::CheckTarget> check_target_of(const Arguments& arguments, const std::string& what) {
  if (is_check_address(what)) {
    Result<ProbeTarget> target = ProbeTarget::parse(what);
    if (!target) return wrong_check_flag(kCheckFlag, ": " + target.error().message);
    target = with_probe_flags(arguments, *std::move(target));
    if (!target) return target.error();
    return runner::CheckTarget(*std::move(target));
  }
  // Reject a blank value, as from unset "$PROGRAM $FLAGS", because it would always succeed.
  if (trimmed(what).empty()) {
    return wrong_check_flag(kCheckFlag,
                            " takes an address, as http://HOST:PORT/PATH, or a shell line");
  }
  return runner::CheckTarget(what);
}

}  // namespace

Result<runner::CheckOptions> check_options(const Arguments& arguments) {
  const Result<runner::CheckOptions::Pace> pace = check_pace_of(arguments);
  if (!pace) return pace.error();
  runner::CheckOptions options{.pace = *pace, .timeout = arguments.get(kCheckTimeoutFlag)};
  for (const std::string& what : arguments.get(kCheckFlag)) {
    Result<runner::CheckTarget> target = check_target_of(arguments, what);
    if (!target) return target.error();
    options.checks.push_back(*std::move(target));
  }
  const Result<void> good = refuse_flags_without_effect(arguments, options.checks);
  if (!good) return good.error();
  return options;
}

}  // namespace conclave::cli
