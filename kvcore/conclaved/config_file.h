#pragma once

#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::server {

struct FileSettings {
  std::vector<std::pair<std::string, std::string>> flags;  // name and value, in the file's order
  // Keys that resemble no flag. etcd ignores them. One that does resemble a flag stands in `flags`,
  // to be refused there: a misspelt client-cert-auth must not leave the port open.
  std::vector<std::string> unknown_keys;
};

// Reads a configuration file as etcd does: YAML 1.1 with its booleans, numbers and merge keys, in
// any form of saved_text(). Keys are the flags' names, in any case; keys within sections such as
// `client-transport-security` are converted to flags. A list becomes one value with commas, a
// duration without a unit is in nanoseconds, and a key without a value is ignored.
//
// Errors: Errc::io, the file cannot be read; Errc::invalid_argument, naming file and line: it is
// not valid YAML, a value has the wrong type, or all keys are unknown.
Result<FileSettings> read_config_file(const std::string& path);

}  // namespace conclave::server
