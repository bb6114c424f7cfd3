#pragma once

#include "conclave/cli/args/parse.h"
#include "conclave/console/reading/informer.h"

namespace conclave::cli {

// The flags that `status` and `console` share.
inline constexpr Flag kExpectElectionsFlag{
    .name = "expect-elections",
    .kind = ValueKind::name,
    .help = "elections that must have a leader, separated by commas",
    .is_list = true};
inline constexpr Flag kExpectServicesFlag{
    .name = "expect-services",
    .kind = ValueKind::name,
    .help = "services that must have an instance, separated by commas",
    .is_list = true};
inline constexpr Flag kPrefixesFlag{
    .name = "prefixes",
    .kind = ValueKind::prefix,
    .help = "read only the keys with these prefixes, such as locks/,+svc/ (default: all keys)",
    .is_list = true};

inline Result<console::InformerOptions> informer_options(const Arguments& arguments) {
  const console::Scope scope{arguments.list(kPrefixesFlag.name)};
  if (arguments.has(kPrefixesFlag.name) && scope.prefixes.empty()) {
    return usage_error("--prefixes names no prefix");
  }
  return console::InformerOptions{
      {arguments.list(kExpectElectionsFlag.name), arguments.list(kExpectServicesFlag.name)}, scope};
}

}  // namespace conclave::cli
