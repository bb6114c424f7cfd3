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
     "URLs on which clients are served; unix://PATH is a socket, and port 0 means any free port"},
    {"advertise-client-urls", "URLS", "",
     "URLs that member list shows to clients; by default, those of --listen-client-urls"},
    {"heartbeat-interval", "MS", "100", "time between the Raft leader's heartbeats"},
    {"election-timeout", "MS", "1000",
     "how long the Raft leader may be silent before the members elect another"},
    {"quota-backend-bytes", "BYTES", "2147483648",
     "size of the store beyond which writes are refused"},
    {"max-request-bytes", "BYTES", "1572864", "largest request that is accepted"},
    {"max-txn-ops", "N", "128",
     "most operations in one list of a transaction; a nested transaction may have 8 times as many "
     "in all"},
    {"max-concurrent-streams", "N", "4294967295", "most calls in flight on one connection"},
    {"watch-progress-notify-interval", "TIME", "10m",
     "how often an idle watch is told the current revision, if it asked for that"},
    {"max-watch-streams", "N", "100000", "most watch streams, of all connections"},
    {"max-watchers-per-stream", "N", "100000", "most watchers on one watch stream"},
    {"auto-compaction-mode", "MODE", "periodic",
     "which old revisions are dropped: periodic (by age) or revision (by count)"},
    {"auto-compaction-retention", "HISTORY", "1h",
     "how much history is kept: a duration (a bare number means hours) or a count of revisions; 0 "
     "keeps all. The default is an hour, where etcd has it off. That default shrinks as the store "
     "nears its quota"},
    {"wal-dir", "DIR", "",
     "directory for the log of a new member, for example on a separate disk; the data directory if "
     "not given"},
    {"grpc-keepalive-min-time", "TIME", "5s", "shortest time between two pings of a client"},
    {"grpc-keepalive-interval", "TIME", "2h", "time after which a silent client is pinged"},
    {"grpc-keepalive-timeout", "TIME", "20s",
     "close a connection that has not answered a ping within this time"},
    {"config-file", "FILE", "",
     "reads all settings from this file, in etcd's format; other flags and variables are then "
     "ignored, as in etcd"},
};

constexpr Flag kClientPortFlags[] = {
    {"listen-client-http-urls", "URLS", "",
     "where HTTP clients are served; --listen-client-urls then serve gRPC alone"},
    {"listen-metrics-urls", "URLS", "", "further URLs, only for /metrics and /health"},
    {"metrics", "LEVEL", "basic",
     "basic or extensive; with extensive, /metrics also shows how long calls take"},
    {"enable-grpc-gateway", "BOOL", "true", "serve the API in JSON, below /v3/"},
    {"cors", "ORIGINS", "*",
     "web sites whose pages may send requests; * means all, and none means no site"},
    {"host-whitelist", "HOSTS", "*",
     "host names that requests without TLS may use for this server; * means all. gRPC over HTTP/2 "
     "is not checked"},
    {"max-connections", "N", "4294967295", "most connections of clients; further ones are closed"},
    {"max-client-memory", "BYTES", "402653184",
     "memory for the requests, responses and watchers of all clients; a value below eight times "
     "--max-request-bytes is raised to that"},
    {"max-header-bytes", "BYTES", "16384", "most bytes in the header fields of a request"},
    {"max-resets-per-second", "N", "1000",
     "how many requests a client may cancel each second on one connection; a burst may have ten "
     "times as many"},
    {"header-timeout", "TIME", "10s", "time for the header fields of a request to arrive"},
    {"tls-handshake-timeout", "TIME", "10s", "time for a client to complete a TLS handshake"},
};

constexpr Flag kClusterFlags[] = {
    {"listen-peer-urls", "URLS", "http://localhost:2380",
     "where other members are served; a single member does not listen unless this is given"},
    {"initial-advertise-peer-urls", "URLS", "http://localhost:2380",
     "URLs at which the other members reach this one"},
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
     "before a member starts a Raft election, it asks whether it would win"},
    {"strict-reconfig-check", "BOOL", "true",
     "refuse to add or remove a member if no majority would be running afterwards"},
    {"max-learners", "N", "1", "most learners, which are members without a vote"},
    {"corrupt-check-time", "TIME", "0s",
     "how often the Raft leader compares the members' data; a difference raises the alarm CORRUPT. "
     "0 means never"},
    {"initial-corrupt-check", "BOOL", "false",
     "compare this member's data with the others' before serving, and exit if it differs"},
    {"feature-gates", "NAME=BOOL,...", "",
     "etcd's other spelling of some flags; InitialCorruptCheck=true means --initial-corrupt-check"},
};

constexpr Flag kProxyFlags[] = {
    {"proxy", "ENDPOINTS", "",
     "run as a proxy for this cluster, which may be Conclave's or etcd's, and keep no data. "
     "Clients that watch the same keys then share one watch"},
    {"proxy-max-age", "TIME", "1s",
     "how long serializable reads may be answered from the cache; 0 turns the cache off"},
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
     "clients must show a certificate. If authentication is on, its common name is the client's "
     "user name, unless the client logs in"},
    {"auth-token", "KIND", "simple",
     "the kind of token that a login returns: simple or jwt. After jwt, list these options, "
     "separated by commas: sign-method=METHOD, priv-key=FILE, pub-key=FILE and ttl=TIME. METHOD is "
     "for example RS256, ES256 or HS256. For HS256, priv-key is the secret. With aud=NAME, tokens "
     "for that audience are accepted too"},
    {"auth-token-ttl", "N", "300", "seconds after which an unused simple token expires"},
    {"bcrypt-cost", "N", "10",
     "cost of hashing a password, from 4 to 31; each step doubles the time"},
    {"peer-cert-file", "FILE", "", "certificate shown to other members (PEM), for https peer URLs"},
    {"peer-key-file", "FILE", "", "its private key (PEM)"},
    {"peer-client-cert-file", "FILE", "",
     "certificate for outgoing connections to members; by default, --peer-cert-file"},
    {"peer-client-key-file", "FILE", "", "private key of --peer-client-cert-file (PEM)"},
    {"peer-trusted-ca-file", "FILE", "", "CA that has to have signed members' certificates (PEM)"},
    {"peer-client-cert-auth", "BOOL", "false",
     "other members must show a certificate; --peer-trusted-ca-file implies this"},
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
     "make a self-signed certificate for https peer URLs; members then accept any certificate"},
    {"self-signed-cert-validity", "N", "1",
     "years after which a self-signed certificate is replaced"},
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
