#pragma once

#include "conclave/cli/args/parse.h"
#include "conclave/console/reading/situation.h"

namespace conclave::cli {

inline constexpr Flag kExpectElectionsFlag{
    .name = "expect-elections",
    .kind = FlagKind::text,
    .help = "elections that must have a leader, even if nobody stands: A,B",
    .is_list = true,
    .input = InputKind::name};
inline constexpr Flag kExpectServicesFlag{
    .name = "expect-services",
    .kind = FlagKind::text,
    .help = "services that must have an instance, even if none is announced: A,B",
    .is_list = true,
    .input = InputKind::name};

inline console::Expected expected_of(const Arguments& arguments) {
  return {arguments.list(kExpectElectionsFlag.name), arguments.list(kExpectServicesFlag.name)};
}

}  // namespace conclave::cli
