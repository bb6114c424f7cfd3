#include "conclave/client/environment.h"

#include <cerrno>
#include <chrono>
#include <string_view>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include "conclave/base/os/path_as_meant.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/client/endpoint.h"
#include "conclave/client/settings/duration_text.h"
#include "conclave/client/settings/variables.h"

namespace conclave {
namespace {

constexpr const char* kEndpointsVariable = "CONCLAVE_ENDPOINTS";
constexpr const char* kCacertVariable = "CONCLAVE_CACERT";
constexpr const char* kCertVariable = "CONCLAVE_CERT";
constexpr const char* kKeyVariable = "CONCLAVE_KEY";
constexpr const char* kUserVariable = "CONCLAVE_USER";
constexpr const char* kPasswordVariable = "CONCLAVE_PASSWORD";
constexpr const char* kPasswordFileVariable = "CONCLAVE_PASSWORD_FILE";

// Turns variables into options. Each method leaves the default if its variable is not set.
class OptionsReader {
 public:
  explicit OptionsReader(const client::Variables& variables) : variables_(variables) {}

  Result<ClientOptions> read() const {
    ClientOptions options;
    Result<void> done = read_endpoints(options.endpoints);
    if (done) done = read_timeout("CONCLAVE_COMMAND_TIMEOUT", options.request_timeout);
    if (done) done = read_timeout("CONCLAVE_DIAL_TIMEOUT", options.dial_timeout);
    if (done) done = read_duration("CONCLAVE_AUTO_SYNC_INTERVAL", options.auto_sync_interval);
    if (done) done = read_path(kCacertVariable, options.tls.ca_file);
    if (done) done = read_path(kCertVariable, options.tls.cert_file);
    if (done) done = read_path(kKeyVariable, options.tls.key_file);
    if (done) done = read_login(options);
    if (done) done = read_boolean("CONCLAVE_BARE_NAMESPACE", options.bare_namespace);
    if (!done) return done.error();
    options.key_namespace = as_line(variables_.value("CONCLAVE_NAMESPACE"));
    return options;
  }

 private:
  Error wrong(const char* name, const std::string& complaint,
              Errc code = Errc::invalid_argument) const {
    return {code, printable(variables_.origin(name) + complaint)};
  }

  Result<void> read_endpoints(std::vector<std::string>& endpoints) const {
    const std::string given = variables_.value(kEndpointsVariable);
    if (given.empty()) return {};
    endpoints.clear();
    const std::string list = as_list(given);
    for (const std::string_view item : split_at(list, ',')) {
      if (trimmed(item).empty()) continue;
      const auto parsed = client::parse_endpoint(endpoints.emplace_back(trimmed(item)));
      if (!parsed) return wrong(kEndpointsVariable, ": " + parsed.error().message);
    }
    if (endpoints.empty()) return wrong(kEndpointsVariable, " names no address");
    return {};
  }

  Result<void> read_duration(const char* name, std::chrono::milliseconds& duration) const {
    const std::string given = variables_.value(name);
    if (given.empty()) return {};
    const std::string text(without_padding(given));
    const auto parsed = client::parse_duration(text);
    if (!parsed) return wrong(name, " " + (client::kDurationComplaint + ('"' + text + '"')));
    duration = *parsed;
    return {};
  }

  Result<void> read_boolean(const char* name, bool& value) const {
    const std::string given = variables_.value(name);
    const auto parsed = given.empty() ? value : client::parse_boolean(without_padding(given));
    if (!parsed) return wrong(name, " takes true or false");
    value = *parsed;
    return {};
  }

  Result<void> read_timeout(const char* name, std::chrono::milliseconds& timeout) const {
    Result<void> read = read_duration(name, timeout);
    if (read && timeout.count() == 0) return wrong(name, " must be longer than zero");
    return read;
  }

  // Client::connect() would notice an unreadable file too, but could not name the variable.
  Result<void> read_path(const char* name, std::string& path) const {
    path = path_as_meant(variables_.value(name));
    if (path == "-" && std::string_view(name) == kPasswordFileVariable) path = "/dev/stdin";
    if (path.empty() || ::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) == 0) return {};
    return wrong(name, errno_error(": cannot read " + path, errno).message, Errc::io);
  }

  // The fallback password keeps its line end, because a script may have stored it with the CR.
  Result<void> read_login(ClientOptions& options) const {
    const std::string login = variables_.value(kUserVariable);
    if (login.empty()) return {};
    const std::string password = variables_.value(kPasswordVariable);
    const std::size_t colon = login.find(':');
    const bool has_colon = colon != std::string::npos;
    options.user = has_colon ? std::string(without_line_end(login)) : login;
    if (!variables_.value(kPasswordFileVariable).empty()) {
      if (password.empty() && !has_colon) {
        return read_path(kPasswordFileVariable, options.password_file);
      }
      const char* other = password.empty() ? kUserVariable : kPasswordVariable;
      return wrong(kPasswordFileVariable,
                   " and " + variables_.origin(other) + " both give a password");
    }
    if (!password.empty()) {
      options.password = as_line(password);
      options.fallback_password = password;
    } else if (has_colon) {
      options.password = options.user.substr(colon + 1);
      options.fallback_password = login.substr(colon + 1);
      options.user.resize(colon);
    } else {
      // The command would ask for the password on the terminal.
      return wrong(kUserVariable, " needs CONCLAVE_PASSWORD or CONCLAVE_PASSWORD_FILE");
    }
    return {};
  }

  const client::Variables& variables_;
};

}  // namespace

Result<ClientOptions> client_options_from_environment(
    const std::function<std::optional<std::string>(const std::string& name)>& variable) {
  const client::Variables::Reader environment =
      variable ? variable : client::Variables::Reader(client::process_variable);
  client::Variables variables(environment);
  if (const Result<void> added = variables.add_settings_file(); !added) return added.error();
  return OptionsReader(variables).read();
}

}  // namespace conclave
