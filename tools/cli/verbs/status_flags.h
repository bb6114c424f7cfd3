#pragma once

#include "conclave/cli/args/parse.h"
#include "conclave/console/reading/informer.h"

namespace conclave::cli {

inline constexpr ListFlag kExpectElectionsFlag{"expect-elections", ValueKind::name};
inline constexpr Flag kExpectElectionsRow{
    kExpectElectionsFlag, {.help = "elections that must have a leader, separated by commas"}};
inline constexpr ListFlag kExpectServicesFlag{"expect-services", ValueKind::name};
inline constexpr Flag kExpectServicesRow{
    kExpectServicesFlag, {.help = "services that must have an instance, separated by commas"}};
inline constexpr ListFlag kPrefixesFlag{"prefixes", ValueKind::prefix};
inline constexpr Flag kPrefixesRow{
    kPrefixesFlag,
    {.help = "read only the keys with these prefixes, such as locks/,+svc/ (default: all keys)"}};

inline Result<console::InformerOptions> informer_options(const Arguments& arguments) {
  const console::Scope scope{arguments.list(kPrefixesFlag)};
  if (arguments.has(kPrefixesFlag) && scope.prefixes.empty()) {
    return usage_error("--prefixes names no prefix");
  }
  return console::InformerOptions{
      {arguments.list(kExpectElectionsFlag), arguments.list(kExpectServicesFlag)}, scope};
}

}  // namespace conclave::cli
