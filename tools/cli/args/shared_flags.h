#pragma once

#include "conclave/cli/args/spec.h"

namespace conclave::cli {

// Every verb accepts these flags. global_flags() has their defaults and help texts.
inline constexpr TextFlag kEndpointsFlag{"endpoints", ValueKind::addresses};
inline constexpr TextFlag kNamespaceFlag{"namespace", ValueKind::exclusive_name};
inline constexpr BooleanFlag kBareNamespaceFlag{"bare-namespace"};
inline constexpr DurationFlag kAutoSyncIntervalFlag{"auto-sync-interval"};
inline constexpr DurationFlag kCommandTimeoutFlag{"command-timeout"};
inline constexpr DurationFlag kDialTimeoutFlag{"dial-timeout"};
inline constexpr TextFlag kWriteOutFlag{"write-out", ValueKind::word};
inline constexpr BooleanFlag kHexFlag{"hex"};
inline constexpr TextFlag kCacertFlag{"cacert", ValueKind::path};
inline constexpr TextFlag kCertFlag{"cert", ValueKind::path};
inline constexpr TextFlag kKeyFlag{"key", ValueKind::path};
inline constexpr TextFlag kUserFlag{"user", ValueKind::login};
inline constexpr TextFlag kPasswordFlag{"password", ValueKind::password};
inline constexpr TextFlag kPasswordFileFlag{"password-file", ValueKind::path};
inline constexpr BooleanFlag kHelpFlag{"help"};

// Only some verbs accept these flags, but the parser, the hints and the table of permissions read
// them too. Code that may run for any verb must call Arguments::takes() before reading such a flag.
inline constexpr ListFlag kAlsoFlag{"also", ValueKind::exclusive_name};
inline constexpr TextFlag kDestPasswordFileFlag{"dest-password-file", ValueKind::path};
inline constexpr TextFlag kDestUserFlag{"dest-user", ValueKind::login};
inline constexpr BooleanFlag kElectListenFlag{"listen"};
inline constexpr RepeatedFlag kForFlag{"for"};
inline constexpr TextFlag kGoNamingFlag{"go-naming", ValueKind::key_part};
inline constexpr ListFlag kGroupsFlag{"groups", ValueKind::key_part};
inline constexpr BooleanFlag kHistoryFlag{"history"};
inline constexpr BooleanFlag kLeaderFlag{"leader"};
inline constexpr TextFlag kLimitFlag{"limit", ValueKind::word};
inline constexpr BooleanFlag kListFlag{"list"};
inline constexpr BooleanFlag kTableFlag{"table"};
inline constexpr TextFlag kOverrideHostFlag{"host"};
inline constexpr BooleanFlag kQuietFlag{"quiet"};
inline constexpr TextFlag kRegisterFlag{"register", ValueKind::key_part};
inline constexpr TextFlag kRenderPrefixFlag{"prefix", ValueKind::prefix};
inline constexpr TextFlag kSkydnsFlag{"skydns", ValueKind::word};
inline constexpr BooleanFlag kStatusFlag{"status"};
inline constexpr DurationFlag kTimeoutFlag{"timeout"};
inline constexpr DurationFlag kTtlFlag{"ttl"};
inline constexpr BooleanFlag kWatchFlag{"watch"};

}  // namespace conclave::cli
