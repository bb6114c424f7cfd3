#pragma once

#include <functional>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/client.h"

namespace conclave {

// Returns the options with which the `conclave` command would connect in this environment. The
// library reads variables and the settings file only in this call.
//
//   CONCLAVE_ENDPOINTS                               endpoints, separated by commas
//   CONCLAVE_CACERT, CONCLAVE_CERT, CONCLAVE_KEY     tls
//   CONCLAVE_USER                                    user, as NAME or NAME:PASSWORD
//   CONCLAVE_PASSWORD, CONCLAVE_PASSWORD_FILE        password, password_file (- is standard input)
//   CONCLAVE_DIAL_TIMEOUT, CONCLAVE_COMMAND_TIMEOUT  dial_timeout, request_timeout, such as 500ms
//   CONCLAVE_NAMESPACE                               key_namespace
//   CONCLAVE_AUTO_SYNC_INTERVAL                      auto_sync_interval, such as 1m; 0s is off
//
// An empty variable counts as unset. If the environment sets no endpoints, the unset variables come
// from the settings file: /etc/conclave/connection.conf, or the file that CONCLAVE_SETTINGS_FILE
// names. A user or a certificate from the environment is never combined with the file's password or
// key.
//
// If the environment sets endpoints, the file is ignored, so that its credentials are not sent to
// another cluster. The file's namespace is silently ignored too, so also set CONCLAVE_NAMESPACE.
//
// The defaults of ClientOptions apply if the default file does not exist, or if
// CONCLAVE_SETTINGS_FILE is "" or /dev/null. Unlike the command, this call fails if the named file
// does not exist, or if the process may not search the file's directory.
//
// The file has shell variables, NAME=VALUE. The manual's page on installing has the format.
//
// This call ignores CONCLAVE_PASSWORD_COPY. So if `conclave` got its password through a pipe and
// runs your program, and your program runs as another user, the password file cannot be read. Give
// such a program a password file of its own.
//
// If you pass `variable`, the call uses that function to look up variables, instead of the
// process's environment. Otherwise no other thread may call setenv() during the call.
//
// Errors name the variable, and also the file and line if the variable was set in a file.
// - invalid_argument: a value is malformed, or a user has no password or two passwords.
// - io: a file cannot be read, or the settings file has no CONCLAVE_ENDPOINTS.
//
//   Result<ClientOptions> options = client_options_from_environment();
//   if (!options) return options.error();
//   Result<Client> client = Client::connect(*options);
Result<ClientOptions> client_options_from_environment(
    const std::function<std::optional<std::string>(const std::string& name)>& variable = {});

}  // namespace conclave
