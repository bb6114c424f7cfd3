#include "conclave/conclaved/flag_list.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/spelling.h"

namespace conclave::server {
namespace {

constexpr Flag kMemberFlags[] = {
    {"name", "NAME", "default", "name of this member"},
    {"data-dir", "DIR", "", "directory for the data; NAME.conclave if not given"},
    {"listen-client-urls", "URLS", "http://127.0.0.1:2379",
     "where clients are served; also unix://PATH; port 0 stands for any free one"},
    {"advertise-client-urls", "URLS", "",
     "URLs that clients are told; the listening URLs if not given"},
    {"heartbeat-interval", "MS", "100", "time between a leader's heartbeats"},
    {"election-timeout", "MS", "1000", "time without a leader after which one is elected"},
    {"quota-backend-bytes", "BYTES", "2147483648",
     "size of the store beyond which writes are refused"},
    {"max-request-bytes", "BYTES", "1572864", "largest request that is accepted"},
    {"max-txn-ops", "N", "128",
     "most operations in one list of a transaction; over all its levels, 8 times as many"},
    {"max-concurrent-streams", "N", "4294967295", "most calls in flight on one connection"},
    {"watch-progress-notify-interval", "TIME", "10m",
     "time without an event after which watches that ask for it get a notification"},
    {"max-watch-streams", "N", "100000", "most watch streams, of all connections"},
    {"max-watchers-per-stream", "N", "100000", "most watchers on one watch stream"},
    {"auto-compaction-mode", "MODE", "periodic",
     "which old revisions are dropped: periodic (by age) or revision (by count)"},
    {"auto-compaction-retention", "HISTORY", "1h",
     "history that is kept: a duration (a bare number means hours), or a count of revisions; 0 "
     "keeps all. If not given, an hour, and less as the store nears its quota, where etcd has it "
     "off: so a store of locks never fills up"},
    {"wal-dir", "DIR", "",
     "directory for the log of a new member, for example on a separate disk; the data directory if "
     "not given"},
    {"grpc-keepalive-min-time", "TIME", "5s", "shortest time between two pings of a client"},
    {"grpc-keepalive-interval", "TIME", "2h", "time after which a silent client is pinged"},
    {"grpc-keepalive-timeout", "TIME", "20s",
     "time to answer a ping; then the connection is closed"},
    {"config-file", "FILE", "",
     "reads all settings from this file, in etcd's format; other flags and variables are then "
     "ignored, as in etcd"},
};

constexpr Flag kClientPortFlags[] = {
    {"listen-client-http-urls", "URLS", "",
     "where HTTP clients are served; --listen-client-urls then serve gRPC alone"},
    {"listen-metrics-urls", "URLS", "", "further URLs, only for /metrics and /health"},
    {"metrics", "LEVEL", "basic", "extensive: /metrics also shows how long calls take"},
    {"enable-grpc-gateway", "BOOL", "true", "serve the API in JSON, below /v3/"},
    {"cors", "ORIGINS", "*", "web sites whose pages may send requests; * is all"},
    {"host-whitelist", "HOSTS", "*",
     "host names by which requests without TLS may address this server, except gRPC over "
     "HTTP/2; * is all"},
    {"max-connections", "N", "4294967295", "most connections of clients; further ones are closed"},
    {"max-client-memory", "BYTES", "402653184",
     "memory for the requests, responses and watchers of all clients; at least eight times "
     "--max-request-bytes is used"},
    {"max-header-bytes", "BYTES", "16384", "most bytes in the header fields of a request"},
    {"max-resets-per-second", "N", "1000",
     "how often a client may cancel requests on one connection; ten times as many at once"},
    {"header-timeout", "TIME", "10s", "time for the header fields of a request to arrive"},
    {"tls-handshake-timeout", "TIME", "10s", "time for a client to complete a TLS handshake"},
};

constexpr Flag kClusterFlags[] = {
    {"listen-peer-urls", "URLS", "http://localhost:2380",
     "where other members are served; a single member does not listen unless this is given"},
    {"initial-advertise-peer-urls", "URLS", "http://localhost:2380",
     "URLs that other members are told"},
    {"initial-cluster", "NAME=URL,...", "",
     "all members of a new cluster; without it, this member is alone. Keep it in the settings: a "
     "member whose data is damaged may need it to find the others"},
    {"initial-cluster-token", "TOKEN", "conclave-cluster",
     "makes the cluster's id differ from others"},
    {"initial-cluster-state", "STATE", "new",
     "new, or existing if this member was added to a running cluster. It matters only at the "
     "member's first start"},
    {"force-new-cluster", "BOOL", "false",
     "the other members are lost for good: continue as a cluster of one with this member's data. "
     "Use it for one member only, and remove the flag afterwards"},
    {"pre-vote", "BOOL", "true",
     "a member asks whether it would win before it stands for election"},
    {"strict-reconfig-check", "BOOL", "true",
     "refuse changes of the members after which too few would be running for a majority"},
    {"max-learners", "N", "1", "most learners, which are members without a vote"},
    {"corrupt-check-time", "TIME", "0s",
     "how often the leader compares the members' data; a member that differs raises the alarm "
     "CORRUPT. 0: never"},
    {"initial-corrupt-check", "BOOL", "false",
     "compare this member's data with the others' before serving, and exit if it differs"},
    {"feature-gates", "NAME=BOOL,...", "",
     "etcd's way to say some flags: InitialCorruptCheck=true for --initial-corrupt-check"},
};

constexpr Flag kProxyFlags[] = {
    {"proxy", "ENDPOINTS", "",
     "serve from the store of this cluster, Conclave's or etcd's, and keep no data: thousands of "
     "clients then cost it one watch for each range, and one stream of renewals"},
    {"proxy-max-age", "TIME", "1s",
     "how old answers to serializable reads may be; with 0 the store answers each"},
    {"proxy-trusted-ca-file", "FILE", "",
     "CA that has to have signed the store's certificate (PEM)"},
    {"proxy-cert-file", "FILE", "", "certificate shown to the store (PEM); it must name no user"},
    {"proxy-key-file", "FILE", "", "its private key (PEM)"},
};

constexpr Flag kSecurityFlags[] = {
    {"cert-file", "FILE", "", "certificate of this server (PEM), for https client URLs"},
    {"key-file", "FILE", "", "its private key (PEM)"},
    {"trusted-ca-file", "FILE", "", "CA that has to have signed clients' certificates (PEM)"},
    {"client-cert-auth", "BOOL", "false",
     "clients must show a certificate. While authentication is on, a client without a token acts "
     "as "
     "the user whose name is the common name in it"},
    {"auth-token", "KIND", "simple",
     "tokens that users get when they log in: simple, or jwt,sign-method=METHOD,priv-key=FILE,"
     "pub-key=FILE,ttl=TIME with METHOD as RS256, ES256 or HS256 (then priv-key is the secret); "
     "with aud=NAME, tokens that name this audience are accepted, too"},
    {"auth-token-ttl", "N", "300", "seconds after which a simple token ends if it is not used"},
    {"bcrypt-cost", "N", "10",
     "how long it takes to check a password: each step more, from 4 to 31, doubles it"},
    {"peer-cert-file", "FILE", "", "certificate shown to other members (PEM), for https peer URLs"},
    {"peer-key-file", "FILE", "", "its private key (PEM)"},
    {"peer-client-cert-file", "FILE", "", "certificate shown when dialling; else --peer-cert-file"},
    {"peer-client-key-file", "FILE", "", "private key of --peer-client-cert-file (PEM)"},
    {"peer-trusted-ca-file", "FILE", "", "CA that has to have signed members' certificates (PEM)"},
    {"peer-client-cert-auth", "BOOL", "false",
     "other members must show one; --peer-trusted-ca-file implies it"},
    {"client-crl-file", "FILE", "", "certificates of clients that the CA has revoked (PEM or DER)"},
    {"client-cert-allowed-cn", "NAMES", "", "clients' certificates need one of these common names"},
    {"client-cert-allowed-hostname", "HOSTS", "",
     "clients' certificates have to be for one of these hosts"},
    {"peer-crl-file", "FILE", "", "certificates of members that the CA has revoked"},
    {"peer-cert-allowed-cn", "NAMES", "", "members' certificates need one of these common names"},
    {"peer-cert-allowed-hostname", "HOSTS", "",
     "members' certificates have to be for one of these hosts"},
    {"auto-tls", "BOOL", "false", "make a self-signed certificate for https client URLs"},
    {"peer-auto-tls", "BOOL", "false",
     "the same for peer URLs; members then accept any certificate"},
    {"self-signed-cert-validity", "N", "1", "years after which such a certificate is replaced"},
    {"tls-min-version", "VERSION", "TLS1.2", "TLS1.2 or TLS1.3, for clients"},
    {"tls-max-version", "VERSION", "TLS1.3", "TLS1.2 or TLS1.3, for clients"},
    {"cipher-suites", "NAMES", "",
     "cipher suites that TLS 1.2 may use, such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"},
};

constexpr Flag kLogFlags[] = {
    {"log-level", "LEVEL", "info", "debug, info, warn or error"},
    {"log-format", "FORMAT", "console", "console (key=value) or json"},
    {"log-outputs", "WHERE,...", "stderr", "stderr, stdout or files"},
};

constexpr FlagGroup kGroups[] = {{"Member", kMemberFlags},     {"Client port", kClientPortFlags},
                                 {"Cluster", kClusterFlags},   {"Proxy", kProxyFlags},
                                 {"Security", kSecurityFlags}, {"Log", kLogFlags}};

constexpr const char* kAnything = nullptr;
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
    {"snapshot-count", false, kOwnLog, kAnything},
    {"snapshot-catchup-entries", false, kOwnLog, kAnything},
    {"max-snapshots", false, kOwnLog, kAnything},
    {"max-wals", false, kOwnLog, kAnything},
    {"initial-election-tick-advance", true, "a start waits for no election timeout", kAnything},
    {"backend-batch-interval", false, kOwnStore, kAnything},
    {"backend-batch-limit", false, kOwnStore, kAnything},
    {"backend-bbolt-freelist-type", false, kOwnStore, kAnything},
    {"bootstrap-defrag-threshold-megabytes", false, kOwnStore, kAnything},
    {"compaction-batch-limit", false, kOwnStore, kAnything},
    {"compaction-sleep-interval", false, kOwnStore, kAnything},
    {"txn-mode-write-with-shared-buffer", true, kOwnStore, kAnything},
    {"memory-mlock", true, kOwnStore, kAnything},
    {"stop-grpc-service-on-defrag", true, "requests are served during defragmentation", kAnything},
    {"unsafe-no-fsync", true, "every write is synced before it is acknowledged", kAnything},
    {"socket-reuse-address", true, "an address in TIME_WAIT is taken anyway", kAnything},
    {"socket-reuse-port", true, "a port has one server", kAnything},
    {"raft-read-timeout", false, "links between members have timeouts of their own", kAnything},
    {"raft-write-timeout", false, "links between members have timeouts of their own", kAnything},
    {"set-member-localaddr", true, "the system chooses the local address", kAnything},
    {"enable-lease-checkpoint", true, "leases always keep their remaining time", kAnything},
    {"enable-lease-checkpoint-persist", true, "leases always keep their remaining time", kAnything},
    {"downgrade-check-time", false, "there are no downgrades", kAnything},
    {"compact-hash-check-enabled", true, kNoHashAtCompaction, kAnything},
    {"compact-hash-check-time", false, kNoHashAtCompaction, kAnything},
    {"warning-apply-duration", false, "slow requests are not logged", kAnything},
    {"warning-unary-request-duration", false, "slow requests are not logged", kAnything},

    {"enable-pprof", true, "no profiles are served; use perf", kAnything},
    {"enable-v2", true, kNoV2, kAnything},
    {"enable-v2v3", false, kNoV2, kAnything},
    {"v2-deprecation", false, kNoV2, kAnything},

    {"discovery", false, kNoDiscovery, ""},
    {"discovery-endpoints", false, kNoDiscovery, ""},
    {"discovery-srv", false, kNoDiscovery, ""},
    {"discovery-token", false, kNoDiscovery, ""},
    {"discovery-srv-name", false, kNoDiscovery, kAnything},
    {"discovery-fallback", false, kNoDiscovery, kAnything},
    {"discovery-proxy", false, kNoDiscovery, kAnything},
    {"discovery-dial-timeout", false, kNoDiscovery, kAnything},
    {"discovery-request-timeout", false, kNoDiscovery, kAnything},
    {"discovery-keepalive-time", false, kNoDiscovery, kAnything},
    {"discovery-keepalive-timeout", false, kNoDiscovery, kAnything},
    {"discovery-insecure-transport", true, kNoDiscovery, kAnything},
    {"discovery-insecure-skip-tls-verify", true, kNoDiscovery, kAnything},
    {"discovery-cert", false, kNoDiscovery, kAnything},
    {"discovery-key", false, kNoDiscovery, kAnything},
    {"discovery-cacert", false, kNoDiscovery, kAnything},
    {"discovery-user", false, kNoDiscovery, kAnything},
    {"discovery-password", false, kNoDiscovery, kAnything},

    {"client-cert-file", false, kNoOwnClient, kAnything},
    {"client-key-file", false, kNoOwnClient, kAnything},
    {"peer-skip-client-san-verification", true,
     "the names in members' client certificates are never compared", kAnything},
    {"skip-client-san-verification", true, "the names in clients' certificates are never compared",
     kAnything},

    {"logger", false, "there is only one logger", kAnything},
    {"log-package-levels", false, "--log-level applies to all packages", kAnything},
    {"debug", true, "use --log-level=debug", kAnything},
    {"enable-log-rotation", true,
     "a log file is rotated from outside, by copying it and cutting it", kAnything},
    {"log-rotation-config-json", false,
     "a log file is rotated from outside, by copying it and cutting it", kAnything},
    {"disable-log-sampling", true, "every line is logged", kAnything},
    {"enable-distributed-tracing", true, kNotTraced, kAnything},
    {"distributed-tracing-address", false, kNotTraced, kAnything},
    {"distributed-tracing-service-name", false, kNotTraced, kAnything},
    {"distributed-tracing-instance-id", false, kNotTraced, kAnything},
    {"distributed-tracing-sampling-rate", false, kNotTraced, kAnything},

    {"proxy-failure-wait", false, kOldProxy, kAnything},
    {"proxy-refresh-interval", false, kOldProxy, kAnything},
    {"proxy-dial-timeout", false, kOldProxy, kAnything},
    {"proxy-write-timeout", false, kOldProxy, kAnything},
    {"proxy-read-timeout", false, kOldProxy, kAnything},
    {"cluster-active-size", false, kOld, kAnything},
    {"cluster-remove-delay", false, kOld, kAnything},
    {"cluster-sync-interval", false, kOld, kAnything},
    {"max-result-buffer", false, kOld, kAnything},
    {"max-retry-attempts", false, kOld, kAnything},
    {"peer-heartbeat-interval", false, kOld, kAnything},
    {"peer-election-timeout", false, kOld, kAnything},
    {"retry-interval", false, kOld, kAnything},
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

std::optional<std::string> nearest_flag(std::string_view name) {
  std::optional<std::string> nearest;
  std::size_t least = std::max<std::size_t>(name.size() / 4, 1) + 1;
  const auto consider = [&](const char* known) {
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
