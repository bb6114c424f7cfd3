#pragma once

#include "conclave/cli/args/parse.h"
#include "conclave/console/reading/informer.h"

namespace conclave::cli {

// The flags that `status` and `console` share.
inline constexpr Flag kExpectElectionsFlag{
    .name = "expect-elections",
    .kind = FlagKind::text,
    .help = "elections that must have a leader, separated by commas",
    .is_list = true,
    .input = InputKind::name};
inline constexpr Flag kExpectServicesFlag{
    .name = "expect-services",
    .kind = FlagKind::text,
    .help = "services that must have an instance, separated by commas",
    .is_list = true,
    .input = InputKind::name};
inline constexpr Flag kPrefixesFlag{
    .name = "prefixes",
    .kind = FlagKind::text,
    .help = "read only the keys with these prefixes, such as locks/,+svc/ (default: all keys)",
    .is_list = true,
    .input = InputKind::prefix};

inline Result<console::InformerOptions> informer_options(const Arguments& arguments) {
  const console::Scope scope{arguments.list(kPrefixesFlag.name)};
  if (arguments.has(kPrefixesFlag.name) && scope.prefixes.empty()) {
    return Error{Errc::invalid_argument, "--prefixes names no prefix"};
  }
  return console::InformerOptions{
      {arguments.list(kExpectElectionsFlag.name), arguments.list(kExpectServicesFlag.name)}, scope};
}

}  // namespace conclave::cli
