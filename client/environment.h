#pragma once

#include <functional>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/client.h"

namespace conclave {

// Builds ClientOptions from environment variables and a settings file, as the `conclave` command
// does. No other library call reads these settings. The variables set the following options:
//
//   CONCLAVE_ENDPOINTS                               endpoints, separated by commas
//   CONCLAVE_CACERT, CONCLAVE_CERT, CONCLAVE_KEY     tls
//   CONCLAVE_USER                                    user, as NAME or NAME:PASSWORD
//   CONCLAVE_PASSWORD, CONCLAVE_PASSWORD_FILE        password, password_file (- is standard input)
//   CONCLAVE_DIAL_TIMEOUT, CONCLAVE_COMMAND_TIMEOUT  dial_timeout, request_timeout, such as 500ms
//   CONCLAVE_NAMESPACE, CONCLAVE_BARE_NAMESPACE      key_namespace, bare_namespace (true or false)
//   CONCLAVE_AUTO_SYNC_INTERVAL                      auto_sync_interval, such as 1m; 0s is off
//
// An empty variable counts as unset. If CONCLAVE_ENDPOINTS is unset, a settings file supplies the
// unset variables. The file is /etc/conclave/connection.conf, unless CONCLAVE_SETTINGS_FILE names
// another. It has NAME=VALUE lines in shell syntax; see docs/install.md. A user or a certificate
// from the environment is never combined with a password or a key from the file.
//
// If CONCLAVE_ENDPOINTS is set, the call takes nothing from the file, so that the file's
// credentials never go to another cluster. If the file has a namespace, you must then set
// CONCLAVE_NAMESPACE too. In this case it may be empty, which means no namespace.
//
// No file is read if the default file does not exist, or if CONCLAVE_SETTINGS_FILE is "" or
// /dev/null. Unset options then keep their defaults.
//
// If `conclave` reads its password from a pipe, it passes the password to your program in a private
// file. If your program runs as another user, it cannot read that file and needs its own password
// file. Unlike the command, this call does not fall back on CONCLAVE_PASSWORD_COPY.
//
// If you pass `variable`, the call uses that function to look up variables, instead of the
// process's environment. Otherwise no other thread may call setenv() during the call.
//
// Errors name the variable, and also the file and line if the variable was set in a file.
// - invalid_argument: a value is malformed, a user has no password or two passwords, the namespace
//   must be given, or only a variable such as ETCDCTL_ENDPOINTS names a cluster.
// - io: a file is missing or cannot be read, or the settings file has no CONCLAVE_ENDPOINTS or has
//   a line that is not understood.
//
// For example:
//
//   Result<ClientOptions> options = client_options_from_environment();
//   if (!options) return options.error();
//   Result<Client> client = Client::connect(*options);
Result<ClientOptions> client_options_from_environment(
    const std::function<std::optional<std::string>(const std::string& name)>& variable = {});

}  // namespace conclave
