#include <filesystem>
#include <optional>
#include <string>

#include "conclave/cli/verbs/until_signal.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/mirror/driver/mirror_job.h"

namespace conclave::cli {
namespace {

bool names_directory(const std::string& to) {
  if (to.find("://") != std::string::npos) return false;
  std::error_code unknown;  // on an error, `to` does not count as a directory
  return to.find('/') != std::string::npos || std::filesystem::is_directory(to, unknown);
}

ClientOptions destination_flags(const Arguments& arguments) {
  ClientOptions options;
  options.endpoints = arguments.list("to");
  options.dial_timeout = arguments.duration("dial-timeout");
  options.request_timeout = arguments.duration("command-timeout");
  options.tls.ca_file = arguments.text("dest-cacert");
  options.tls.cert_file = arguments.text("dest-cert");
  options.tls.key_file = arguments.text("dest-key");
  set_login(arguments, "dest-", options);
  return options;
}

Result<mirror::JobOptions> mirror_flags(const Arguments& arguments) {
  const std::string to = arguments.text("to");
  if (to.empty()) {
    return Error{Errc::invalid_argument, "mirror needs --to with endpoints or a directory"};
  }
  const std::string& prefix = arguments.operands.at(0);
  return mirror::JobOptions{
      .copy = {.prefix = prefix,
               .dest_prefix = arguments.has("dest-prefix") ? arguments.text("dest-prefix") : prefix,
               .timeout = arguments.duration("command-timeout"),
               .once = arguments.is_set("once"),
               .replaces = arguments.is_set("replace")},
      .to = to,
      .destination =
          names_directory(to) ? std::nullopt : std::optional(destination_flags(arguments)),
      .quiet = arguments.is_set("quiet")};
}

}  // namespace

int run_mirror(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  const auto options = mirror_flags(arguments);
  if (!options) return fail(options.error());
  return run_until_signal(arguments, [&options](Client& source, const std::stop_token& stop) {
    return mirror::run_job(*options, source, say, stop);
  });
}

}  // namespace conclave::cli
