#include "conclave/conclaved/flags.h"

#include <algorithm>
#include <initializer_list>
#include <map>
#include <span>
#include <sstream>
#include <tuple>
#include <utility>

#include <boost/program_options.hpp>

#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/format.h"
#include "conclave/client/endpoint.h"
#include "conclave/conclaved/flag_list.h"
#include "conclave/conclaved/flag_reader.h"
#include "conclave/conclaved/flag_values.h"
#include "conclave/conclaved/jwt.h"
#include "conclave/conclaved/own_store.h"
#include "conclave/tls/cipher_suites.h"

namespace conclave::server {
namespace {

namespace po = boost::program_options;

po::options_description describe(const char* title, std::span<const Flag> flags) {
  po::options_description group(title, 80, 44);
  for (const Flag& flag : flags) {
    std::string help = flag.help;
    if (*flag.fallback != '\0') help += std::string(" [") + flag.fallback + "]";
    auto* value = po::value<std::string>()->value_name(flag.argument);
    if (flag.is_boolean()) value->implicit_value("true");
    group.add_options()(flag.name, value, help.c_str());
  }
  return group;
}

po::options_description describe_all() {
  po::options_description all;
  for (const FlagGroup& group : flag_groups()) all.add(describe(group.title, group.flags));
  po::options_description asked("Help", 80, 44);
  asked.add_options()("help", "this text; -h prints one screen")("version", "the version");
  all.add(asked);
  return all;
}

// The text of -h has to fit on a screen of 24 lines, together with the shell's next prompt.
constexpr const char* kShortHelp =
    "usage: conclaved [--FLAG VALUE | --FLAG=VALUE]...\n\n"
    "Serves the etcd v3 API, alone or as a member of a cluster. Without flags, it\n"
    "listens on http://127.0.0.1:2379 and keeps its data in ./default.conclave.\n\n"
    "Main flags:\n"
    "  --name NAME                         name of this member\n"
    "  --data-dir DIR                      directory for the data\n"
    "  --listen-client-urls URLS           where clients are served\n"
    "  --listen-peer-urls URLS             where the other members are served\n"
    "  --initial-advertise-peer-urls URLS  where the other members reach this one\n"
    "  --initial-cluster NAME=URL,...      all members of a new cluster\n"
    "  --cert-file FILE, --key-file FILE   the TLS certificate and its key\n"
    "  --trust-network                     let other machines in without a login\n"
    "  --config-file FILE                  read all flags from this file\n\n"
    "Example: conclaved --data-dir /srv/conclave\n\n"
    "conclave setup cluster writes the settings for a cluster with TLS.\n"
    "conclaved --help lists all flags, and has more examples.\n";

std::string help_text() {
  std::ostringstream text;
  text << "usage: conclaved [--FLAG VALUE | --FLAG=VALUE]...\n\n"
          "Serves the etcd v3 API, alone or as a member of a cluster. Without flags, it\n"
          "listens on http://127.0.0.1:2379 and keeps its data in ./default.conclave.\n\n"
          "One server, for this machine only:\n"
          "  conclaved --data-dir /srv/conclave\n\n"
          "One of three members, on a network where everybody may use the cluster:\n"
          "  ALL=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380\n"
          "  conclaved --name a --listen-client-urls http://10.0.0.1:2379 \\\n"
          "    --trust-network --listen-peer-urls http://10.0.0.1:2380 \\\n"
          "    --initial-advertise-peer-urls http://10.0.0.1:2380 --initial-cluster $ALL\n\n"
          "A proxy in front of a cluster:\n"
          "  conclaved --proxy http://10.0.0.1:2379,http://10.0.0.2:2379\n\n"
          "You can also set each flag by an environment variable. For --data-dir, that is\n"
          "CONCLAVE_DATA_DIR or ETCD_DATA_DIR. A flag overrides its variable. Separate\n"
          "URLS by commas, and write a TIME as 10m or 500ms.\n\n"
          "All flags of etcd are accepted, except those for discovery. The log names the\n"
          "flags that have no effect here.\n\n"
          "Each new connection reads the certificate files again. Send SIGHUP to have the\n"
          "server check the files and log the result.\n\n"
          "Exit status: 0 stopped by SIGTERM or SIGINT, 1 cannot serve, 2 wrong flags.\n"
       << describe_all();
  return text.str();
}

// URLs that this server listens on, if any are given.
std::vector<Url> listen_urls(FlagReader& values, const TextFlag& flag) {
  if (values.get(flag).empty()) return {};
  std::vector<Url> urls = values.urls(flag, parse_client_urls);
  for (const Url& url : urls) {
    if (!url.is_local() && !is_bindable_host(url.host)) {
      values.fail_flag(flag, "\"" + url.host + "\" is no IP address to listen on");
    }
  }
  return urls;
}

void read_client_port(FlagReader& values, front::FrontOptions& front) {
  front.http_urls = listen_urls(values, kListenClientHttpUrls);
  front.metrics_urls = listen_urls(values, kListenMetricsUrls);
  front.times_calls = values.get(kMetrics) == "extensive";
  front.access.has_api = values.get(kEnableGrpcGateway);
  front.access.origins = split_list(values.get(kCors));
  front.access.hosts = split_list(values.get(kHostWhitelist));
  front.max_connections = values.get(kMaxConnections, 1, UINT32_MAX);
  front.max_client_memory_bytes = values.get(kMaxClientMemory, 16 << 20, std::uint64_t{1} << 48);
  front.max_txn_operations = values.get(kMaxTxnOps, 1, 1'000'000);
  front.max_header_bytes = values.get(kMaxHeaderBytes, 1024, std::uint64_t{1} << 24);
  front.max_resets_per_second =
      static_cast<std::uint32_t>(values.get(kMaxResetsPerSecond, 1, UINT32_MAX));
  for (const auto& [flag, into] : {std::pair(kHeaderTimeout, &front.header_timeout),
                                   std::pair(kTlsHandshakeTimeout, &front.tls_handshake_timeout)}) {
    *into = values.get(flag);
    if (*into < std::chrono::seconds(1)) values.fail_flag(flag, "must be at least 1s");
  }
}

// The flags for the certificates of one port.
struct TlsFlags {
  TextFlag urls, certificate, private_key, trusted_ca, revoked, allowed_names, allowed_hosts;
  BooleanFlag require_certificate, makes_own;
};

constexpr TlsFlags kClientTls{kListenClientUrls,
                              kCertFile,
                              kKeyFile,
                              kTrustedCaFile,
                              kClientCrlFile,
                              kClientCertAllowedCn,
                              kClientCertAllowedHostname,
                              kClientCertAuth,
                              kAutoTls};
constexpr TlsFlags kPeerTls{kListenPeerUrls,          kPeerCertFile,       kPeerKeyFile,
                            kPeerTrustedCaFile,       kPeerCrlFile,        kPeerCertAllowedCn,
                            kPeerCertAllowedHostname, kPeerClientCertAuth, kPeerAutoTls};

// `https_flag` is the first flag that has an https URL; null if there is none. Returns whether this
// server has to make its own certificate.
bool read_tls(FlagReader& values, const TlsFlags& flags, const Flag* https_flag, tls::Files& tls) {
  const bool is_used = https_flag != nullptr;
  tls.flags = {flags.trusted_ca.name, flags.revoked.name, flags.allowed_names.name,
               flags.allowed_hosts.name};
  tls.certificate = values.get(flags.certificate);
  tls.private_key = values.get(flags.private_key);
  tls.trusted_ca = values.get(flags.trusted_ca);
  // As in etcd, a CA for clients means that clients must show a certificate.
  tls.require_client_certificate = values.get(flags.require_certificate) || !tls.trusted_ca.empty();
  tls.revoked = values.get(flags.revoked);
  tls.allowed_names = split_list(values.get(flags.allowed_names));
  tls.allowed_hosts = split_list(values.get(flags.allowed_hosts));
  for (const Flag& flag : std::initializer_list<Flag>{
           flags.certificate, flags.private_key, flags.trusted_ca, flags.require_certificate,
           flags.revoked, flags.allowed_names, flags.allowed_hosts, flags.makes_own}) {
    if (is_used || !values.asks_for(flag)) continue;
    const std::string why = std::string("no URL in --") + flags.urls.name + " is https";
    if (is_guard_flag(flag.name)) values.fail_flag(flag, "keeps nobody out, because " + why);
    values.note_flag(flag, "is of no use: " + why);
  }
  if (!is_used) return false;
  const bool makes_own = values.get(flags.makes_own) && tls.certificate.empty();
  if (!makes_own && (tls.certificate.empty() || tls.private_key.empty())) {
    values.fail_flag(*https_flag, formatted("https needs --{} and --{}", flags.certificate.name,
                                            flags.private_key.name));
  }
  if (!tls.trusted_ca.empty()) return makes_own;
  const std::string needs_ca = std::string("needs --") + flags.trusted_ca.name;
  if (tls.require_client_certificate) values.fail_flag(flags.require_certificate, needs_ca);
  for (const TextFlag& flag : {flags.revoked, flags.allowed_names, flags.allowed_hosts}) {
    if (!values.get(flag).empty()) values.fail_flag(flag, needs_ca);
  }
  return makes_own;
}

void read_client_tls(FlagReader& values, Config& config, const Flag* https_flag) {
  using Version = tls::Files::Version;
  tls::Files& tls = config.front.tls;
  config.serves_clients_with_tls = https_flag != nullptr;
  config.auto_tls = read_tls(values, kClientTls, https_flag, tls);
  config.certificate_validity =
      std::chrono::hours(24 * 365) * values.get(kSelfSignedCertValidity, 1, 100);
  // An empty value stands for the default, as in etcd.
  const std::map<std::string, Version> versions{{"TLS1.2", Version::tls12},
                                                {"TLS1.3", Version::tls13}};
  for (const auto& [flag, into] :
       {std::pair(kTlsMinVersion, &tls.version_min), std::pair(kTlsMaxVersion, &tls.version_max)}) {
    if (!values.get(flag).empty()) *into = values.one_of(flag, versions);
  }
  if (tls.version_min > tls.version_max) {
    values.fail_flag(kTlsMinVersion, "is above --tls-max-version");
  }
  if (const auto suites = split_list(values.get(kCipherSuites)); !suites.empty()) {
    Result<std::string> list = tls::cipher_list(suites);
    if (!list) values.fail_flag(kCipherSuites, list.error().message);
    if (list) tls.cipher_list = *std::move(list);
  }
}

void read_listening(FlagReader& values, Config& config) {
  config.front.listen_urls = listen_urls(values, kListenClientUrls);
  if (config.front.listen_urls.empty()) values.fail_flag(kListenClientUrls, "names no URL");
  read_client_port(values, config.front);
  const Flag* https_flag = nullptr;
  for (const auto& [flag, urls] : {std::pair(&kListenClientUrls, &config.front.listen_urls),
                                   std::pair(&kListenClientHttpUrls, &config.front.http_urls),
                                   std::pair(&kListenMetricsUrls, &config.front.metrics_urls)}) {
    if (https_flag == nullptr && std::ranges::any_of(*urls, &Url::is_tls)) https_flag = flag;
  }
  read_client_tls(values, config, https_flag);
  if (values.given(kAdvertiseClientUrls)) {
    config.node.client_urls = url_texts(values.urls(kAdvertiseClientUrls, parse_client_urls));
  } else {
    config.advertises_listen_urls = true;
    for (const Url& url : config.front.listen_urls) {
      config.node.client_urls.push_back(advertised_url(url).text());
    }
  }
  config.front.max_request_bytes = values.get(kMaxRequestBytes, 1, kHighestRequestLimitBytes);
  config.front.max_concurrent_streams =
      static_cast<std::uint32_t>(values.get(kMaxConcurrentStreams, 1, UINT32_MAX));
  config.front.ping_interval_min = values.get(kGrpcKeepaliveMinTime);
  config.front.ping_interval = values.get(kGrpcKeepaliveInterval);
  config.front.ping_timeout = values.get(kGrpcKeepaliveTimeout);
}

void read_member(FlagReader& values, Config& config) {
  NodeOptions& node = config.node;
  node.name = values.get(kName);
  node.data_dir =
      values.given(kDataDir) ? values.data_path(kDataDir) : values.data_path(kName, ".conclave");
  node.wal_dir = values.data_path(kWalDir);
  const std::uint64_t heartbeat_ms = values.get(kHeartbeatInterval, 1, 10'000);
  const std::uint64_t election_ms = values.get(kElectionTimeout, 1, 50'000);
  if (election_ms < 5 * heartbeat_ms) {
    values.fail_flag(kElectionTimeout,
                     formatted("must be at least 5 times --heartbeat-interval ({})", heartbeat_ms));
  }
  node.heartbeat_interval = std::chrono::milliseconds(heartbeat_ms);
  node.election_timeout = std::chrono::milliseconds(election_ms);
  node.quota_bytes = values.get(kQuotaBackendBytes, 0, std::uint64_t{1} << 46);
  // In etcd 0 stands for the default.
  if (node.quota_bytes == 0) node.quota_bytes = NodeOptions().quota_bytes;
  node.max_request_bytes = config.front.max_request_bytes;
  node.max_txn_operations = values.get(kMaxTxnOps, 1, 1'000'000);
  node.max_watch_streams = values.get(kMaxWatchStreams, 1, 100'000'000);
  node.max_watchers_per_stream = values.get(kMaxWatchersPerStream, 1, 100'000'000);
  // As in etcd, 0 stands for the default, and a very short interval is raised.
  constexpr std::chrono::milliseconds kProgressIntervalMin{100};
  const auto progress = values.get(kWatchProgressNotifyInterval);
  if (progress.count() > 0) {
    node.watch_progress_interval = std::max(progress, kProgressIntervalMin);
    if (progress < kProgressIntervalMin) {
      values.note_flag(kWatchProgressNotifyInterval, "is raised to 100ms, the minimum");
    }
  }
}

void read_compaction(FlagReader& values, Config& config) {
  constexpr std::uint64_t kHoursMax = 24 * 365 * 100;
  const bool by_age =
      values.one_of<bool>(kAutoCompactionMode, {{"periodic", true}, {"revision", false}});
  const std::string retention = values.get(kAutoCompactionRetention);
  config.node.history_retention = std::chrono::seconds(0);
  config.node.history_yields_to_quota = !values.given(kAutoCompactionRetention);
  if (!by_age) {
    if (!values.given(kAutoCompactionRetention)) {
      values.fail_flag(kAutoCompactionMode,
                       "needs --auto-compaction-retention, the count of revisions to keep");
      return;
    }
    const NumberFlag count{kAutoCompactionRetention};  // in this mode, the text is a number
    config.node.history_revisions =
        static_cast<std::int64_t>(values.get(count, 0, std::uint64_t{1} << 60));
  } else if (const auto hours = parse_number(retention, kHoursMax)) {
    config.node.history_retention = std::chrono::hours(*hours);
  } else if (const auto age = parse_duration(retention);
             age && (age->count() == 0 || *age >= std::chrono::seconds(1))) {
    config.node.history_retention = std::chrono::duration_cast<std::chrono::seconds>(*age);
  } else {
    values.fail_flag(kAutoCompactionRetention,
                     "neither a number of hours nor a duration of a second or more such as 5m");
  }
}

void read_initial_cluster(FlagReader& values, Config& config) {
  if (!values.given(kInitialCluster)) return;
  const auto named = parse_named_urls(values.get(kInitialCluster));
  if (!named) return values.fail_bootstrap(kInitialCluster, named.error().message);
  std::vector<NodeOptions::InitialMember> members;
  for (const NamedUrls& each : *named) members.push_back({each.name, url_texts(each.urls)});
  const auto self = std::ranges::find(members, config.node.name, &NodeOptions::InitialMember::name);
  if (self == members.end()) {
    values.fail_bootstrap(kInitialCluster, "does not name this member, --name=" + config.node.name);
  } else if (are_same_addresses(self->peer_urls, config.node.peer_urls)) {
    // Every founder computes this member's id from the spelling in --initial-cluster.
    config.node.peer_urls = self->peer_urls;
  } else {
    values.fail_bootstrap(kInitialCluster, "differs from --initial-advertise-peer-urls=" +
                                               values.get(kInitialAdvertisePeerUrls));
  }
  config.node.initial_cluster = std::move(members);
}

// Reads the flags for the checks that find a member with different data.
void read_checks(FlagReader& values, Config& config) {
  config.node.corrupt_check_interval = values.get(kCorruptCheckTime);
  config.node.initial_corrupt_check = values.get(kInitialCorruptCheck);
  for (const std::string& gate : split_list(values.get(kFeatureGates))) {
    const std::size_t equals = gate.find('=');
    const auto is_on = parse_bool(equals == std::string::npos ? "" : gate.substr(equals + 1));
    if (!is_on) {
      return values.fail_flag(kFeatureGates, "\"" + gate + "\" is not of the form NAME=BOOL");
    }
    if (gate.substr(0, equals) == "InitialCorruptCheck") {
      config.node.initial_corrupt_check |= *is_on;
    } else if (*is_on) {
      values.note_flag(kFeatureGates, "has " + gate + ", which changes nothing here");
    }
  }
}

void read_cluster(FlagReader& values, Config& config) {
  NodeOptions& node = config.node;
  const std::vector<Url> listen = values.urls(kListenPeerUrls);
  node.peer_urls = url_texts(values.urls(kInitialAdvertisePeerUrls));
  node.cluster_token = values.get(kInitialClusterToken);
  std::tie(node.joins, node.is_state_auto) = values.one_of<std::pair<bool, bool>>(
      kInitialClusterState,
      {{"new", {false, false}}, {"existing", {true, false}}, {"auto", {false, true}}});
  node.force_new_cluster = values.get(kForceNewCluster);
  node.pre_vote = values.get(kPreVote);
  // Without pre-votes the first founder would enter new terms by itself. The empty members could
  // then not rule out that they had voted in those terms, and would wait for ever.
  if (node.is_state_auto && !std::exchange(node.pre_vote, true)) {
    values.note_flag(kPreVote, "is ignored: --initial-cluster-state=auto needs pre-votes");
  }
  node.strict_reconfig_check = values.get(kStrictReconfigCheck);
  node.max_learners = values.get(kMaxLearners, 0, 1000);
  read_initial_cluster(values, config);
  if (node.joins && node.initial_cluster.size() < 2) {
    values.fail_bootstrap(kInitialClusterState,
                          "needs --initial-cluster with the members of the cluster and this one");
  }
  config.serves_members_with_tls = std::ranges::any_of(listen, &Url::is_tls);
  config.peer_auto_tls = read_tls(
      values, kPeerTls, config.serves_members_with_tls ? &kPeerTls.urls : nullptr, node.peer_tls);
  node.peer_tls.client_certificate = values.get(kPeerClientCertFile);
  node.peer_tls.client_private_key = values.get(kPeerClientKeyFile);
  for (const auto& [one, other] : {std::pair(kPeerClientCertFile, kPeerClientKeyFile),
                                   std::pair(kPeerClientKeyFile, kPeerClientCertFile)}) {
    if (values.given(one) && !values.given(other))
      values.fail_flag(one, std::string("needs --") + other.name);
  }
  node.listen_peer_urls = url_texts(listen);
  node.listens_only_for_others = !values.given(kListenPeerUrls);
  for (const Url& url : listen) {
    if (!is_bindable_host(url.host)) {
      values.fail_flag(kListenPeerUrls, "\"" + url.host + "\" is no IP address to listen on");
    }
  }
}

void read_accounts(FlagReader& values, Config& config) {
  NodeOptions& node = config.node;
  config.revocation_file = values.get(kRevocationFile);
  config.front.certificates_name_users = values.get(kClientCertAuth);
  node.initial_auth = values.get(kInitialAuth);
  if (node.initial_auth && !values.get(kClientCertAuth))
    values.fail_bootstrap(kInitialAuth, "needs --client-cert-auth, or nobody could log in");
  node.bootstrap_error = values.bootstrap_error();
  node.bcrypt_cost = static_cast<int>(values.get(kBcryptCost, 4, 31));
  node.token_time_to_live = std::chrono::seconds(values.get(kAuthTokenTtl, 1, 1'000'000'000));
  const std::string kind = values.get(kAuthToken);
  if (kind == "simple") return;
  auto tokens = read_signed_tokens(kind);
  if (!tokens) return values.fail_flag(kAuthToken, tokens.error().message);
  node.signed_tokens = *std::move(tokens);
}

void read_proxy(FlagReader& values, Config& config) {
  // etcd 2 had the value "off".
  const std::string endpoints = values.get(kProxy);
  if (endpoints.empty() || endpoints == "off") return;
  proxy::ProxyOptions& proxy = config.proxy.emplace();
  proxy.endpoints = split_list(endpoints);
  for (const std::string& endpoint : proxy.endpoints) {
    const auto parsed = client::parse_endpoint(endpoint);
    if (!parsed) values.fail_flag(kProxy, parsed.error().message);
    for (const Url& listener : config.front.listen_urls) {
      if (!parsed || !reaches(*parsed, listener, own_ips())) continue;
      values.fail_flag(kProxy, "the proxy itself listens there; see --listen-client-urls");
    }
  }
  proxy.read_age_max = values.get(kProxyMaxAge);
  proxy.watchers_per_stream_max = config.node.max_watchers_per_stream;
  proxy.tls = {.ca_file = values.get(kProxyTrustedCaFile),
               .cert_file = values.get(kProxyCertFile),
               .key_file = values.get(kProxyKeyFile)};
}

// A login does not guard the peer port, where a stranger could pose as the Raft leader.
void read_trust(FlagReader& values, Config& config) {
  config.front.trusts_network = values.get(kTrustNetwork);
  if (config.front.trusts_network) return;
  if (config.proxy) {
    const auto is_open = [](const Url& url) { return !url.is_local() && !is_loopback(url.host); };
    config.proxy->follows_login = std::ranges::any_of(config.front.listen_urls, is_open) ||
                                  std::ranges::any_of(config.front.http_urls, is_open);
    return;
  }
  for (const Url& url : values.urls(kListenPeerUrls)) {
    if (is_loopback(url.host) || (url.is_tls() && !config.node.peer_tls.trusted_ca.empty()))
      continue;
    values.fail_flag(
        kListenPeerUrls,
        "whoever reaches this port could act as a member. Use https with "
        "--peer-trusted-ca-file, as `conclave setup cluster` does, or accept that with "
        "--trust-network (CONCLAVE_TRUST_NETWORK=true)");
  }
}

void read_log(FlagReader& values, Config& config) {
  // etcd's levels above error are for messages after which it exits.
  config.log.level = values.one_of<LogLevel>(kLogLevel, {{"debug", LogLevel::debug},
                                                         {"info", LogLevel::info},
                                                         {"warn", LogLevel::warn},
                                                         {"error", LogLevel::error},
                                                         {"dpanic", LogLevel::error},
                                                         {"panic", LogLevel::error},
                                                         {"fatal", LogLevel::error}});
  config.log.format = values.one_of<LogFormat>(
      kLogFormat, {{"console", LogFormat::console}, {"json", LogFormat::json}});
  config.log.outputs.clear();
  for (std::string& output : split_list(values.get(kLogOutputs))) {
    // In etcd both stand for the default output.
    if (output == "default" || output == "systemd/journal") output = "stderr";
    if (!std::ranges::contains(config.log.outputs, output)) {
      config.log.outputs.push_back(std::move(output));
    }
  }
}

}  // namespace

Result<CommandLine> parse_command_line(const std::vector<std::string>& arguments,
                                       const Environment& environment) {
  Result<GivenFlags> given = gather_flags(arguments, environment);
  if (!given) return given.error();
  if (given->asks_for_all_flags) return CommandLine{std::nullopt, help_text()};
  if (given->asks_for_help) return CommandLine{std::nullopt, kShortHelp};
  if (given->asks_for_version) {
    return CommandLine{std::nullopt, "conclaved " CONCLAVE_VERSION "\nAPI: etcd v3\n"};
  }
  FlagReader values(*given);
  Config config;
  read_listening(values, config);
  read_member(values, config);
  read_compaction(values, config);
  read_cluster(values, config);
  read_checks(values, config);
  read_accounts(values, config);
  read_proxy(values, config);
  read_log(values, config);
  read_trust(values, config);
  if (values.error()) return *values.error();
  config.notices = std::move(given->notices);
  std::ranges::move(values.take_notices(), std::back_inserter(config.notices));
  return CommandLine{std::move(config), ""};
}

}  // namespace conclave::server
