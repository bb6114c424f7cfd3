#pragma once

#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/conclaved/given_flags.h"
#include "conclave/conclaved/log.h"
#include "conclave/front/front.h"
#include "conclave/node/node.h"
#include "conclave/proxy/proxy.h"

namespace conclave::server {

// The settings of `conclaved`, checked as far as possible without changing the machine.
struct Config {
  NodeOptions node;
  front::FrontOptions front;
  // If set, there is no node: this process serves clients from another cluster's store.
  std::optional<proxy::ProxyOptions> proxy;
  LogOptions log;
  bool advertises_listen_urls =
      false;  // node.client_urls become the listening URLs, with their real ports
  // Whether any URL is https: of the client port, and of the peer port.
  bool serves_clients_with_tls = false;
  bool serves_members_with_tls = false;
  // Make self-signed certificates: for the client port, and for the links between members.
  bool auto_tls = false;
  bool peer_auto_tls = false;
  std::chrono::hours certificate_validity{24 * 365};
  std::vector<std::string> notices;  // flags and variables that were ignored, for the log
  std::string revocation_file;       // empty: there is none
};

// The outcome of a command line: settings for a server, or a text to print.
struct CommandLine {
  std::optional<Config> config;
  std::string text;  // of --help or --version, if there is no config
};

// Reads flags, which have etcd's names. Each may also be given as CONCLAVE_<NAME> or ETCD_<NAME>,
// or in a file (see given_flags.h). `arguments` are those after the program's name.
//
// Missing or wrong initial- flags are an error only for a member without data; NodeOptions carries
// that error.
//
// Errors: those of gather_flags(); Errc::invalid_argument for a malformed value or flags that do
// not go together; the message is one line that names flag and value.
Result<CommandLine> parse_command_line(const std::vector<std::string>& arguments,
                                       const Environment& environment);

}  // namespace conclave::server
