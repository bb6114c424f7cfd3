#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "conclave/base/result.h"

namespace conclave::server {

// The environment variables of the process, by name.
using Environment = std::map<std::string, std::string>;

struct GivenFlag {
  std::string text;
  std::string origin;    // where it was set: --name, ETCD_NAME, or file and key
  std::string raw_text;  // with the invisible characters that `text` lacks
};

// The flags that an operator has set, from all sources, not yet interpreted.
struct GivenFlags {
  std::map<std::string, GivenFlag, std::less<>> values;  // by the flags' names in flag_list.h
  std::vector<std::string> notices;  // for the log: which settings were ignored, and why
  bool asks_for_help = false;
  bool asks_for_all_flags = false;  // with --help; -h alone asks for one screen
  bool asks_for_version = false;
};

// Collects the flags. If a flag is given several times, the last one counts. The command line takes
// precedence over CONCLAVE_<NAME>, and that over ETCD_<NAME>. With a --config-file, only the file
// counts. If two settings of a flag differ, a notice names both. It has no values, because a value
// may be a secret.
//
// A container image sets its defaults as CONCLAVE_DEFAULT_<NAME>. Every other setting replaces such
// a default without a notice, and an empty CONCLAVE_<NAME> turns it off. There is one exception: if
// the default data directory has data, ETCD_DATA_DIR does not replace it.
//
// Flags have the form of Go's: one dash or two, and the value after "=" or as the next argument. A
// BOOL takes its value only after "=". Values lose the invisible characters that cannot be meant,
// such as the CR of a file that was saved on Windows (base/text/input.h).
//
// Errors: Errc::invalid_argument, in one line, for an unknown flag or a misspelt variable, with the
// most similar known one; for a missing value; for a flag of etcd's that asks for what this server
// cannot do; for a guard (is_guard_flag) that the file would turn off. Errc::io: the file cannot be
// read.
Result<GivenFlags> gather_flags(const std::vector<std::string>& arguments,
                                const Environment& environment);

}  // namespace conclave::server
