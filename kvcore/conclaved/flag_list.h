#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::server {

// A flag of `conclaved`. It has etcd's name if etcd has such a flag.
struct Flag {
  const char* name;
  const char* argument;  // the kind of value, such as "TIME"; a BOOL flag may omit its value
  const char* fallback;  // the default value, or "" if the default depends on other flags
  const char* help;

  bool is_boolean() const { return std::string_view(argument) == "BOOL"; }
  bool is_duration() const { return std::string_view(argument) == "TIME"; }
  // Returns true if an empty value is an error. For other flags, it selects the default.
  bool is_parsed() const {
    return is_boolean() || is_duration() || std::string_view(argument) == "N" ||
           std::string_view(argument) == "MS" || std::string_view(argument) == "BYTES";
  }
};

// Each flag is a constant of one of these types. The type decides how FlagReader parses the value.
struct TextFlag : Flag {};
struct NumberFlag : Flag {};
struct BooleanFlag : Flag {
  constexpr BooleanFlag(const char* flag, const char* value, const char* text)
      : Flag{flag, "BOOL", value, text} {}
};
struct DurationFlag : Flag {
  constexpr DurationFlag(const char* flag, const char* value, const char* text)
      : Flag{flag, "TIME", value, text} {}
};

// The server accepts a flag below only if the flag is also listed in a group in flag_list.cc.
constexpr TextFlag kName{"name", "NAME", "default", "name of this member"};
constexpr TextFlag kDataDir{"data-dir", "DIR", "",
                            "directory for the data; NAME.conclave if not given"};
constexpr TextFlag kListenClientUrls{
    "listen-client-urls", "URLS", "http://127.0.0.1:2379",
    "URLs on which clients are served; unix://PATH is a socket, and port 0 means any free port"};
constexpr TextFlag kAdvertiseClientUrls{
    "advertise-client-urls", "URLS", "",
    "URLs that member list shows to clients; by default, those of --listen-client-urls. In a "
    "cluster, the host of the member's peer URL then replaces a wildcard address"};
constexpr NumberFlag kHeartbeatInterval{"heartbeat-interval", "MS", "100",
                                        "time between the Raft leader's heartbeats"};
constexpr NumberFlag kElectionTimeout{
    "election-timeout", "MS", "1000",
    "how long the Raft leader may be silent before the members elect another"};
constexpr NumberFlag kQuotaBackendBytes{"quota-backend-bytes", "BYTES", "2147483648",
                                        "size of the store beyond which writes are refused"};
constexpr NumberFlag kMaxRequestBytes{"max-request-bytes", "BYTES", "1572864",
                                      "largest request that is accepted"};
constexpr NumberFlag kMaxTxnOps{"max-txn-ops", "N", "128",
                                "most operations in one list of a transaction; a nested "
                                "transaction may have 8 times as many in all"};
constexpr NumberFlag kMaxConcurrentStreams{"max-concurrent-streams", "N", "4294967295",
                                           "most calls in flight on one connection"};
constexpr DurationFlag kWatchProgressNotifyInterval{
    "watch-progress-notify-interval", "10m",
    "how often an idle watch is told the current revision, if it asked for that"};
constexpr NumberFlag kMaxWatchStreams{"max-watch-streams", "N", "100000",
                                      "most watch streams, of all connections"};
constexpr NumberFlag kMaxWatchersPerStream{"max-watchers-per-stream", "N", "100000",
                                           "most watchers on one watch stream"};
constexpr TextFlag kAutoCompactionMode{
    "auto-compaction-mode", "MODE", "periodic",
    "which old revisions are dropped: periodic (by age) or revision (by count)"};
constexpr TextFlag kAutoCompactionRetention{
    "auto-compaction-retention", "HISTORY", "1h",
    "how much history is kept: a duration (a bare number means hours) or a count of revisions; 0 "
    "keeps all. The default is an hour, where etcd has it off. That default shrinks as the store "
    "nears its quota"};
constexpr TextFlag kWalDir{"wal-dir", "DIR", "",
                           "directory for the log of a new member, for example on a separate disk; "
                           "the data directory if not given"};
constexpr DurationFlag kGrpcKeepaliveMinTime{"grpc-keepalive-min-time", "5s",
                                             "shortest time between two pings of a client"};
constexpr DurationFlag kGrpcKeepaliveInterval{"grpc-keepalive-interval", "2h",
                                              "time after which a silent client is pinged"};
constexpr DurationFlag kGrpcKeepaliveTimeout{
    "grpc-keepalive-timeout", "20s",
    "close a connection that has not answered a ping within this time"};
constexpr TextFlag kConfigFile{"config-file", "FILE", "",
                               "reads all settings from this file, in etcd's format; other flags "
                               "and variables are then ignored, as in etcd"};

constexpr TextFlag kListenClientHttpUrls{
    "listen-client-http-urls", "URLS", "",
    "where HTTP clients are served; --listen-client-urls then serve gRPC alone"};
constexpr TextFlag kListenMetricsUrls{"listen-metrics-urls", "URLS", "",
                                      "further URLs, only for /metrics and the health pages"};
constexpr TextFlag kMetrics{
    "metrics", "LEVEL", "basic",
    "basic or extensive; with extensive, /metrics also shows how long calls take"};
constexpr BooleanFlag kEnableGrpcGateway{"enable-grpc-gateway", "true",
                                         "serve the API in JSON, below /v3/"};
constexpr TextFlag kCors{
    "cors", "ORIGINS", "none",
    "web sites whose pages may send requests; * means all, and none means no site"};
constexpr TextFlag kHostWhitelist{"host-whitelist", "HOSTS", "*",
                                  "host names that requests without TLS may use for this server; * "
                                  "means all. gRPC over HTTP/2 is not checked"};
constexpr NumberFlag kMaxConnections{"max-connections", "N", "4294967295",
                                     "most connections of clients; further ones are closed"};
constexpr NumberFlag kMaxClientMemory{
    "max-client-memory", "BYTES", "402653184",
    "memory for the requests, responses and watchers of all clients; a value below eight times "
    "--max-request-bytes is raised to that"};
constexpr NumberFlag kMaxHeaderBytes{"max-header-bytes", "BYTES", "16384",
                                     "most bytes in the header fields of a request"};
constexpr NumberFlag kMaxResetsPerSecond{"max-resets-per-second", "N", "1000",
                                         "how many requests a client may cancel each second on one "
                                         "connection; a burst may have ten times as many"};
constexpr DurationFlag kHeaderTimeout{"header-timeout", "10s",
                                      "time for the header fields of a request to arrive"};
constexpr DurationFlag kTlsHandshakeTimeout{"tls-handshake-timeout", "10s",
                                            "time for a client to complete a TLS handshake"};

constexpr TextFlag kListenPeerUrls{
    "listen-peer-urls", "URLS", "http://localhost:2380",
    "where other members are served; a single member does not listen unless this is given"};
constexpr TextFlag kInitialAdvertisePeerUrls{"initial-advertise-peer-urls", "URLS",
                                             "http://localhost:2380",
                                             "URLs at which the other members reach this one"};
constexpr TextFlag kInitialCluster{
    "initial-cluster", "NAME=URL,...", "",
    "all members of a new cluster; without it, this member is alone. Keep it in the settings: a "
    "member whose data is damaged may need it to find the others"};
constexpr TextFlag kInitialClusterToken{"initial-cluster-token", "TOKEN", "conclave-cluster",
                                        "makes the cluster's id differ from others"};
constexpr TextFlag kInitialClusterState{
    "initial-cluster-state", "STATE", "auto",
    "what a member without data does: auto asks the other members whether to found, join, recover "
    "or wait, new founds a cluster even if they are silent, and existing joins the cluster to "
    "which it was added"};
constexpr BooleanFlag kInitialAuth{
    "initial-auth", "false",
    "a new cluster begins with authentication on, and with the user root, who logs in by a "
    "certificate; needs --client-cert-auth"};
constexpr BooleanFlag kForceNewCluster{
    "force-new-cluster", "false",
    "the other members are lost for good: continue as a cluster of one with this member's data. "
    "This raises the revision, so that fencing tokens keep rising, and discards the history. "
    "Use it for one member only, and remove the flag afterwards"};
constexpr BooleanFlag kPreVote{
    "pre-vote", "true", "before a member starts a Raft election, it asks whether it would win"};
constexpr BooleanFlag kStrictReconfigCheck{
    "strict-reconfig-check", "true",
    "refuse to add or remove a member if no majority would be running afterwards"};
constexpr NumberFlag kMaxLearners{"max-learners", "N", "1",
                                  "most learners, which are members without a vote"};
constexpr DurationFlag kCorruptCheckTime{"corrupt-check-time", "0s",
                                         "how often the Raft leader compares the members' data; a "
                                         "difference raises the alarm CORRUPT. 0 means never"};
constexpr BooleanFlag kInitialCorruptCheck{
    "initial-corrupt-check", "false",
    "compare this member's data with the others' before serving, and exit if it differs"};
constexpr TextFlag kFeatureGates{
    "feature-gates", "NAME=BOOL,...", "",
    "etcd's other spelling of some flags; InitialCorruptCheck=true means --initial-corrupt-check"};

constexpr TextFlag kProxy{"proxy", "ENDPOINTS", "",
                          "run as a proxy for this cluster, which may be Conclave's or etcd's, and "
                          "keep no data. Clients that watch the same keys then share one watch"};
constexpr DurationFlag kProxyMaxAge{
    "proxy-max-age", "1s",
    "how long serializable reads may be answered from the cache; 0 turns the cache off"};
constexpr TextFlag kProxyTrustedCaFile{"proxy-trusted-ca-file", "FILE", "",
                                       "CA that has to have signed the store's certificate (PEM)"};
constexpr TextFlag kProxyCertFile{"proxy-cert-file", "FILE", "",
                                  "certificate shown to the store (PEM); it must name no user"};
constexpr TextFlag kProxyKeyFile{"proxy-key-file", "FILE", "", "its private key (PEM)"};

constexpr BooleanFlag kTrustNetwork{
    "trust-network", "false",
    "let in other machines that have neither a login nor a certificate, as clients and as members. "
    "Whoever reaches a port may then read and change everything"};
constexpr TextFlag kCertFile{"cert-file", "FILE", "",
                             "certificate of this server (PEM), for https client URLs"};
constexpr TextFlag kKeyFile{"key-file", "FILE", "", "its private key (PEM)"};
constexpr TextFlag kTrustedCaFile{"trusted-ca-file", "FILE", "",
                                  "CA that has to have signed clients' certificates (PEM)"};
constexpr BooleanFlag kClientCertAuth{
    "client-cert-auth", "false",
    "clients must show a certificate. If authentication is on, its common name is the client's "
    "user name, unless the client logs in"};
constexpr TextFlag kAuthToken{
    "auth-token", "KIND", "simple",
    "the kind of token that a login returns: simple or jwt. After jwt, list these options, "
    "separated by commas: sign-method=METHOD, priv-key=FILE, pub-key=FILE and ttl=TIME. METHOD is "
    "for example RS256, ES256 or HS256. For HS256, priv-key is the secret. With aud=NAME, tokens "
    "for that audience are accepted too"};
constexpr NumberFlag kAuthTokenTtl{"auth-token-ttl", "N", "300",
                                   "seconds after which an unused simple token expires"};
constexpr NumberFlag kBcryptCost{
    "bcrypt-cost", "N", "10",
    "cost of hashing a password, from 4 to 31; each step doubles the time"};
constexpr TextFlag kPeerCertFile{"peer-cert-file", "FILE", "",
                                 "certificate shown to other members (PEM), for https peer URLs"};
constexpr TextFlag kPeerKeyFile{"peer-key-file", "FILE", "", "its private key (PEM)"};
constexpr TextFlag kPeerClientCertFile{
    "peer-client-cert-file", "FILE", "",
    "certificate for outgoing connections to members; by default, --peer-cert-file"};
constexpr TextFlag kPeerClientKeyFile{"peer-client-key-file", "FILE", "",
                                      "private key of --peer-client-cert-file (PEM)"};
constexpr TextFlag kPeerTrustedCaFile{"peer-trusted-ca-file", "FILE", "",
                                      "CA that has to have signed members' certificates (PEM)"};
constexpr BooleanFlag kPeerClientCertAuth{
    "peer-client-cert-auth", "false",
    "other members must show a certificate; --peer-trusted-ca-file implies this"};
constexpr TextFlag kClientCrlFile{"client-crl-file", "FILE", "",
                                  "certificates of clients that the CA has revoked (PEM or DER)"};
constexpr TextFlag kClientCertAllowedCn{"client-cert-allowed-cn", "NAMES", "",
                                        "clients' certificates need one of these common names"};
constexpr TextFlag kClientCertAllowedHostname{
    "client-cert-allowed-hostname", "HOSTS", "",
    "clients' certificates have to be for one of these hosts"};
constexpr TextFlag kPeerCrlFile{"peer-crl-file", "FILE", "",
                                "certificates of members that the CA has revoked"};
constexpr TextFlag kRevocationFile{
    "revocation-file", "FILE", "",
    "revocations of `conclave setup revoke`, to enforce besides the stored ones"};
constexpr TextFlag kPeerCertAllowedCn{"peer-cert-allowed-cn", "NAMES", "",
                                      "members' certificates need one of these common names"};
constexpr TextFlag kPeerCertAllowedHostname{
    "peer-cert-allowed-hostname", "HOSTS", "",
    "members' certificates have to be for one of these hosts"};
constexpr BooleanFlag kAutoTls{"auto-tls", "false",
                               "make a self-signed certificate for https client URLs"};
constexpr BooleanFlag kPeerAutoTls{
    "peer-auto-tls", "false",
    "make a self-signed certificate for https peer URLs; members then accept any certificate"};
constexpr NumberFlag kSelfSignedCertValidity{
    "self-signed-cert-validity", "N", "1",
    "years after which a self-signed certificate is replaced"};
constexpr TextFlag kTlsMinVersion{"tls-min-version", "VERSION", "TLS1.2",
                                  "TLS1.2 or TLS1.3, for clients"};
constexpr TextFlag kTlsMaxVersion{"tls-max-version", "VERSION", "TLS1.3",
                                  "TLS1.2 or TLS1.3, for clients"};
constexpr TextFlag kCipherSuites{
    "cipher-suites", "NAMES", "",
    "cipher suites that TLS 1.2 may use, such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"};

constexpr TextFlag kLogLevel{"log-level", "LEVEL", "info", "debug, info, warn or error"};
constexpr TextFlag kLogFormat{"log-format", "FORMAT", "console", "console (key=value) or json"};
constexpr TextFlag kLogOutputs{"log-outputs", "WHERE,...", "stderr", "stderr, stdout or files"};

struct FlagGroup {
  const char* title;
  std::span<const Flag> flags;
};

// All flags, in the order and groups in which --help shows them.
std::span<const FlagGroup> flag_groups();

// An etcd flag that has no effect here. It is accepted so that unit files written for etcd work.
struct IdleFlag {
  const char* name;
  bool is_boolean;
  const char* why;
  // If true, a non-empty value is an error, because the flag requests a feature that this server
  // lacks and that would be unsafe to ignore.
  bool is_refused = false;
};

std::span<const IdleFlag> idle_flags();

const Flag* find_flag(std::string_view name);
const IdleFlag* find_idle_flag(std::string_view name);

// Returns a flag's canonical name, because etcd renamed many flags from experimental-NAME to NAME.
std::string_view current_name(std::string_view name);

// These two functions accept both current and former names, and also cover each IdleFlag.
bool is_known_flag(std::string_view name);
bool is_boolean_flag(std::string_view name);
// Returns true if the flag is meant to reject callers that lack the right certificate.
bool is_guard_flag(std::string_view name);
// Returns the known name that `name` is probably a misspelling of.
std::optional<std::string> nearest_flag(std::string_view name);

}  // namespace conclave::server
