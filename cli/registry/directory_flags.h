#pragma once

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Of every verb that follows a directory of services.
inline constexpr Flag kCopyFlag{
    .name = "copy",
    .kind = FlagKind::text,
    .help = "file that keeps the last answer, for a start while the store is unreachable",
    .input = InputKind::path};

}  // namespace conclave::cli
