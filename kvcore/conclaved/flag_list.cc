#include "conclave/conclaved/flag_list.h"

#include <algorithm>
#include <array>

#include "conclave/base/text/spelling.h"

namespace conclave::server {
namespace {

template <class... Flags>
constexpr std::array<Flag, sizeof...(Flags)> rows_of(const Flags&... flags) {
  return {flags...};
}

constexpr auto kMemberFlags =
    rows_of(kName, kDataDir, kListenClientUrls, kAdvertiseClientUrls, kHeartbeatInterval,
            kElectionTimeout, kQuotaBackendBytes, kMaxRequestBytes, kMaxTxnOps,
            kMaxConcurrentStreams, kWatchProgressNotifyInterval, kMaxWatchStreams,
            kMaxWatchersPerStream, kAutoCompactionMode, kAutoCompactionRetention, kWalDir,
            kGrpcKeepaliveMinTime, kGrpcKeepaliveInterval, kGrpcKeepaliveTimeout, kConfigFile);
constexpr auto kClientPortFlags =
    rows_of(kListenClientHttpUrls, kListenMetricsUrls, kMetrics, kEnableGrpcGateway, kCors,
            kHostWhitelist, kMaxConnections, kMaxClientMemory, kMaxHeaderBytes, kMaxResetsPerSecond,
            kHeaderTimeout, kTlsHandshakeTimeout);
constexpr auto kClusterFlags =
    rows_of(kListenPeerUrls, kInitialAdvertisePeerUrls, kInitialCluster, kInitialClusterToken,
            kInitialClusterState, kInitialAuth, kForceNewCluster, kPreVote, kStrictReconfigCheck,
            kMaxLearners, kCorruptCheckTime, kInitialCorruptCheck, kFeatureGates);
constexpr auto kProxyFlags =
    rows_of(kProxy, kProxyMaxAge, kProxyTrustedCaFile, kProxyCertFile, kProxyKeyFile);
constexpr auto kSecurityFlags =
    rows_of(kTrustNetwork, kCertFile, kKeyFile, kTrustedCaFile, kClientCertAuth, kAuthToken,
            kAuthTokenTtl, kBcryptCost, kPeerCertFile, kPeerKeyFile, kPeerClientCertFile,
            kPeerClientKeyFile, kPeerTrustedCaFile, kPeerClientCertAuth, kClientCrlFile,
            kClientCertAllowedCn, kClientCertAllowedHostname, kPeerCrlFile, kPeerCertAllowedCn,
            kPeerCertAllowedHostname, kRevocationFile, kAutoTls, kPeerAutoTls,
            kSelfSignedCertValidity, kTlsMinVersion, kTlsMaxVersion, kCipherSuites);
constexpr auto kGuardFlags =
    rows_of(kTrustedCaFile, kClientCertAuth, kClientCrlFile, kClientCertAllowedCn,
            kClientCertAllowedHostname, kPeerTrustedCaFile, kPeerClientCertAuth, kPeerCrlFile,
            kPeerCertAllowedCn, kPeerCertAllowedHostname);
constexpr auto kLogFlags = rows_of(kLogLevel, kLogFormat, kLogOutputs);
constexpr FlagGroup kGroups[] = {{"Member", kMemberFlags},     {"Client port", kClientPortFlags},
                                 {"Cluster", kClusterFlags},   {"Proxy", kProxyFlags},
                                 {"Security", kSecurityFlags}, {"Log", kLogFlags}};

constexpr bool kRefused = true;
constexpr const char* kNoHashAtCompaction = "--corrupt-check-time compares all data";
constexpr const char* kNoV2 = "the API of version 2 is not served";
constexpr const char* kOwnStore = "it tunes etcd's own store";
constexpr const char* kOwnLog = "the log is released as soon as the store holds what is in it";
constexpr const char* kNoDiscovery =
    "members are not looked up here; name them with --initial-cluster";
constexpr const char* kNoOwnClient = "a member never connects to its own client port";
constexpr const char* kNotTraced = "requests are not traced";
constexpr const char* kOldProxy = "it is for the proxy of etcd 2";
constexpr const char* kOld = "etcd ignores it, too";

constexpr IdleFlag kIdleFlags[] = {
    {"snapshot-count", false, kOwnLog},
    {"snapshot-catchup-entries", false, kOwnLog},
    {"max-snapshots", false, kOwnLog},
    {"max-wals", false, kOwnLog},
    {"initial-election-tick-advance", true, "a start waits for no election timeout"},
    {"backend-batch-interval", false, kOwnStore},
    {"backend-batch-limit", false, kOwnStore},
    {"backend-bbolt-freelist-type", false, kOwnStore},
    {"bootstrap-defrag-threshold-megabytes", false, kOwnStore},
    {"compaction-batch-limit", false, kOwnStore},
    {"compaction-sleep-interval", false, kOwnStore},
    {"txn-mode-write-with-shared-buffer", true, kOwnStore},
    {"memory-mlock", true, kOwnStore},
    {"stop-grpc-service-on-defrag", true, "requests are served during defragmentation"},
    {"unsafe-no-fsync", true, "every write is synced before it is acknowledged"},
    {"socket-reuse-address", true, "an address in TIME_WAIT is taken anyway"},
    {"socket-reuse-port", true, "a port has one server"},
    {"raft-read-timeout", false, "links between members have timeouts of their own"},
    {"raft-write-timeout", false, "links between members have timeouts of their own"},
    {"set-member-localaddr", true, "the system chooses the local address"},
    {"enable-lease-checkpoint", true, "leases always keep their remaining time"},
    {"enable-lease-checkpoint-persist", true, "leases always keep their remaining time"},
    {"downgrade-check-time", false, "there are no downgrades"},
    {"compact-hash-check-enabled", true, kNoHashAtCompaction},
    {"compact-hash-check-time", false, kNoHashAtCompaction},
    {"warning-apply-duration", false, "slow requests are not logged"},
    {"warning-unary-request-duration", false, "slow requests are not logged"},

    {"enable-pprof", true, "no profiles are served; use perf"},
    {"enable-v2", true, kNoV2},
    {"enable-v2v3", false, kNoV2},
    {"v2-deprecation", false, kNoV2},

    {"discovery", false, kNoDiscovery, kRefused},
    {"discovery-endpoints", false, kNoDiscovery, kRefused},
    {"discovery-srv", false, kNoDiscovery, kRefused},
    {"discovery-token", false, kNoDiscovery, kRefused},
    {"discovery-srv-name", false, kNoDiscovery},
    {"discovery-fallback", false, kNoDiscovery},
    {"discovery-proxy", false, kNoDiscovery},
    {"discovery-dial-timeout", false, kNoDiscovery},
    {"discovery-request-timeout", false, kNoDiscovery},
    {"discovery-keepalive-time", false, kNoDiscovery},
    {"discovery-keepalive-timeout", false, kNoDiscovery},
    {"discovery-insecure-transport", true, kNoDiscovery},
    {"discovery-insecure-skip-tls-verify", true, kNoDiscovery},
    {"discovery-cert", false, kNoDiscovery},
    {"discovery-key", false, kNoDiscovery},
    {"discovery-cacert", false, kNoDiscovery},
    {"discovery-user", false, kNoDiscovery},
    {"discovery-password", false, kNoDiscovery},

    {"client-cert-file", false, kNoOwnClient},
    {"client-key-file", false, kNoOwnClient},
    {"peer-skip-client-san-verification", true,
     "the names in members' client certificates are never compared"},
    {"skip-client-san-verification", true, "the names in clients' certificates are never compared"},

    {"logger", false, "there is only one logger"},
    {"log-package-levels", false, "--log-level applies to all packages"},
    {"debug", true, "use --log-level=debug"},
    {"enable-log-rotation", true,
     "a log file is rotated from outside, by copying it and cutting it"},
    {"log-rotation-config-json", false,
     "a log file is rotated from outside, by copying it and cutting it"},
    {"disable-log-sampling", true, "every line is logged"},
    {"enable-distributed-tracing", true, kNotTraced},
    {"distributed-tracing-address", false, kNotTraced},
    {"distributed-tracing-service-name", false, kNotTraced},
    {"distributed-tracing-instance-id", false, kNotTraced},
    {"distributed-tracing-sampling-rate", false, kNotTraced},

    {"proxy-failure-wait", false, kOldProxy},
    {"proxy-refresh-interval", false, kOldProxy},
    {"proxy-dial-timeout", false, kOldProxy},
    {"proxy-write-timeout", false, kOldProxy},
    {"proxy-read-timeout", false, kOldProxy},
    {"cluster-active-size", false, kOld},
    {"cluster-remove-delay", false, kOld},
    {"cluster-sync-interval", false, kOld},
    {"max-result-buffer", false, kOld},
    {"max-retry-attempts", false, kOld},
    {"peer-heartbeat-interval", false, kOld},
    {"peer-election-timeout", false, kOld},
    {"retry-interval", false, kOld},
};

constexpr std::string_view kExperimental = "experimental-";

}  // namespace

std::span<const FlagGroup> flag_groups() {
  return kGroups;
}

std::span<const IdleFlag> idle_flags() {
  return kIdleFlags;
}

const Flag* find_flag(std::string_view name) {
  for (const FlagGroup& group : kGroups) {
    for (const Flag& flag : group.flags) {
      if (name == flag.name) return &flag;
    }
  }
  return nullptr;
}

const IdleFlag* find_idle_flag(std::string_view name) {
  const auto found = std::ranges::find(kIdleFlags, name, &IdleFlag::name);
  return found == std::end(kIdleFlags) ? nullptr : found;
}

std::string_view current_name(std::string_view name) {
  if (!name.starts_with(kExperimental)) return name;
  const std::string_view rest = name.substr(kExperimental.size());
  return find_flag(rest) != nullptr || find_idle_flag(rest) != nullptr ? rest : name;
}

bool is_known_flag(std::string_view name) {
  return find_flag(current_name(name)) != nullptr || find_idle_flag(current_name(name)) != nullptr;
}

bool is_boolean_flag(std::string_view name) {
  const Flag* flag = find_flag(current_name(name));
  const IdleFlag* idle = find_idle_flag(current_name(name));
  return (flag != nullptr && flag->is_boolean()) || (idle != nullptr && idle->is_boolean);
}

bool is_guard_flag(std::string_view name) {
  return std::ranges::count(kGuardFlags, name, &Flag::name) > 0;
}

std::optional<std::string> nearest_flag(std::string_view name) {
  std::optional<std::string> nearest;
  std::size_t least = std::max<std::size_t>(name.size() / 4, 1) + 1;
  const auto consider = [&](const char* known) {
    // Each extra letter costs one edit, so a much longer name cannot be the nearest.
    if (name.size() >= std::string_view(known).size() + least) return;
    const std::size_t changes = edit_distance(name, known);
    if (changes >= least) return;
    least = changes;
    nearest = known;
  };
  for (const FlagGroup& group : kGroups) {
    for (const Flag& flag : group.flags) consider(flag.name);
  }
  for (const IdleFlag& flag : kIdleFlags) consider(flag.name);
  return nearest;
}

}  // namespace conclave::server
