#include "conclave/conclaved/flags.h"

#include <algorithm>
#include <map>
#include <span>
#include <sstream>
#include <string_view>

#include <boost/program_options.hpp>

#include "conclave/base/text/address_spelling.h"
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
  asked.add_options()("help,h", "this text")("version", "the version");
  all.add(asked);
  return all;
}

std::string help_text() {
  std::ostringstream text;
  text << "usage: conclaved [--FLAG VALUE | --FLAG=VALUE]...\n\n"
          "Serves the etcd v3 API, alone or as a member of a cluster. Without flags, it\n"
          "listens on http://127.0.0.1:2379 and keeps its data in ./default.conclave.\n\n"
          "One server:\n"
          "  conclaved --data-dir /srv/conclave --listen-client-urls http://10.0.0.7:2379\n\n"
          "One of three members:\n"
          "  ALL=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380\n"
          "  conclaved --name a --listen-client-urls http://10.0.0.1:2379 \\\n"
          "    --listen-peer-urls http://10.0.0.1:2380 \\\n"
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

std::vector<std::string> texts(const std::vector<Url>& urls) {
  std::vector<std::string> result;
  result.reserve(urls.size());
  for (const Url& url : urls) result.push_back(url.text());
  return result;
}

// URLs that this server listens on, if any are given.
std::vector<Url> listen_urls(FlagReader& values, const char* name) {
  if (values.text(name).empty()) return {};
  std::vector<Url> urls = values.urls(name, parse_client_urls);
  for (const Url& url : urls) {
    if (!url.is_local() && !is_bindable_host(url.host)) {
      values.fail_flag(name, "\"" + url.host + "\" is no IP address to listen on");
    }
  }
  return urls;
}

void read_client_port(FlagReader& values, front::FrontOptions& front) {
  front.http_urls = listen_urls(values, "listen-client-http-urls");
  front.metrics_urls = listen_urls(values, "listen-metrics-urls");
  front.times_calls = values.text("metrics") == "extensive";
  front.access.has_api = values.boolean("enable-grpc-gateway");
  front.access.origins = split_list(values.text("cors"));
  front.access.hosts = split_list(values.text("host-whitelist"));
  front.max_connections = values.number("max-connections", 1, UINT32_MAX);
  front.max_client_memory_bytes =
      values.number("max-client-memory", 16 << 20, std::uint64_t{1} << 48);
  front.max_txn_operations = values.number("max-txn-ops", 1, 1'000'000);
  front.max_header_bytes = values.number("max-header-bytes", 1024, std::uint64_t{1} << 24);
  front.max_resets_per_second =
      static_cast<std::uint32_t>(values.number("max-resets-per-second", 1, UINT32_MAX));
  for (const auto& [name, into] :
       {std::pair("header-timeout", &front.header_timeout),
        std::pair("tls-handshake-timeout", &front.tls_handshake_timeout)}) {
    *into = values.duration(name);
    if (*into < std::chrono::seconds(1)) values.fail_flag(name, "must be at least 1s");
  }
}

// The names of the flags for the certificates of one port.
struct TlsFlags {
  const char* urls;
  const char* certificate;
  const char* private_key;
  const char* trusted_ca;
  const char* require_certificate;
  const char* revoked;
  const char* allowed_names;
  const char* allowed_hosts;
  const char* makes_own;
};

constexpr TlsFlags kClientTls{"listen-client-urls",
                              "cert-file",
                              "key-file",
                              "trusted-ca-file",
                              "client-cert-auth",
                              "client-crl-file",
                              "client-cert-allowed-cn",
                              "client-cert-allowed-hostname",
                              "auto-tls"};
constexpr TlsFlags kPeerTls{
    "listen-peer-urls",      "peer-cert-file", "peer-key-file",        "peer-trusted-ca-file",
    "peer-client-cert-auth", "peer-crl-file",  "peer-cert-allowed-cn", "peer-cert-allowed-hostname",
    "peer-auto-tls"};

// `https_flag` is the first flag that has an https URL; null if there is none. Returns whether this
// server has to make its own certificate.
bool read_tls(FlagReader& values, const TlsFlags& names, const char* https_flag, tls::Files& tls) {
  const bool is_used = https_flag != nullptr;
  tls.flags = {names.trusted_ca, names.revoked, names.allowed_names, names.allowed_hosts};
  for (const char* name :
       {names.certificate, names.private_key, names.trusted_ca, names.require_certificate,
        names.revoked, names.allowed_names, names.allowed_hosts, names.makes_own}) {
    if (!is_used && values.given(name) && parse_bool(values.text(name)) != false) {
      values.note_flag(name, std::string("is of no use: no URL in --") + names.urls + " is https");
    }
  }
  tls.certificate = values.text(names.certificate);
  tls.private_key = values.text(names.private_key);
  tls.trusted_ca = values.text(names.trusted_ca);
  // As in etcd, a CA for clients means that clients must show a certificate.
  tls.require_client_certificate =
      values.boolean(names.require_certificate) || !tls.trusted_ca.empty();
  tls.revoked = values.text(names.revoked);
  tls.allowed_names = split_list(values.text(names.allowed_names));
  tls.allowed_hosts = split_list(values.text(names.allowed_hosts));
  if (!is_used) return false;
  const bool makes_own = values.boolean(names.makes_own) && tls.certificate.empty();
  if (!makes_own && (tls.certificate.empty() || tls.private_key.empty())) {
    values.fail_flag(https_flag, std::string("https needs --") + names.certificate + " and --" +
                                     names.private_key);
  }
  for (const char* name :
       {names.require_certificate, names.revoked, names.allowed_names, names.allowed_hosts}) {
    const bool is_asked = name == names.require_certificate ? tls.require_client_certificate
                                                            : !values.text(name).empty();
    if (is_asked && tls.trusted_ca.empty()) {
      values.fail_flag(name, std::string("needs --") + names.trusted_ca);
    }
  }
  return makes_own;
}

void read_client_tls(FlagReader& values, Config& config, const char* https_flag) {
  using Version = tls::Files::Version;
  tls::Files& tls = config.front.tls;
  config.serves_clients_with_tls = https_flag != nullptr;
  config.auto_tls = read_tls(values, kClientTls, https_flag, tls);
  config.certificate_validity =
      std::chrono::hours(24 * 365) * values.number("self-signed-cert-validity", 1, 100);
  // An empty value stands for the default, as in etcd.
  const std::map<std::string, Version> versions{{"TLS1.2", Version::tls12},
                                                {"TLS1.3", Version::tls13}};
  if (!values.text("tls-min-version").empty()) {
    tls.version_min = values.one_of("tls-min-version", versions);
  }
  if (!values.text("tls-max-version").empty()) {
    tls.version_max = values.one_of("tls-max-version", versions);
  }
  if (tls.version_min > tls.version_max) {
    values.fail_flag("tls-min-version", "is above --tls-max-version");
  }
  if (const auto suites = split_list(values.text("cipher-suites")); !suites.empty()) {
    Result<std::string> list = tls::cipher_list(suites);
    if (!list) values.fail_flag("cipher-suites", list.error().message);
    if (list) tls.cipher_list = *std::move(list);
  }
}

void read_listening(FlagReader& values, Config& config) {
  config.front.listen_urls = listen_urls(values, "listen-client-urls");
  if (config.front.listen_urls.empty()) values.fail_flag("listen-client-urls", "names no URL");
  read_client_port(values, config.front);
  const char* https_flag = nullptr;
  for (const auto& [flag, urls] : {std::pair("listen-client-urls", &config.front.listen_urls),
                                   std::pair("listen-client-http-urls", &config.front.http_urls),
                                   std::pair("listen-metrics-urls", &config.front.metrics_urls)}) {
    if (https_flag == nullptr && std::ranges::any_of(*urls, &Url::is_tls)) https_flag = flag;
  }
  read_client_tls(values, config, https_flag);
  if (values.given("advertise-client-urls")) {
    config.node.client_urls = texts(values.urls("advertise-client-urls", parse_client_urls));
  } else {
    config.advertises_listen_urls = true;
    for (const Url& url : config.front.listen_urls) {
      config.node.client_urls.push_back(advertised_url(url).text());
    }
  }
  config.front.max_request_bytes = values.number("max-request-bytes", 1, kHighestRequestLimitBytes);
  config.front.max_concurrent_streams =
      static_cast<std::uint32_t>(values.number("max-concurrent-streams", 1, UINT32_MAX));
  config.front.ping_interval_min = values.duration("grpc-keepalive-min-time");
  config.front.ping_interval = values.duration("grpc-keepalive-interval");
  config.front.ping_timeout = values.duration("grpc-keepalive-timeout");
}

void read_member(FlagReader& values, Config& config) {
  NodeOptions& node = config.node;
  node.name = values.text("name");
  node.data_dir = values.given("data-dir") ? values.data_path("data-dir")
                                           : values.data_path("name", ".conclave");
  node.wal_dir = values.data_path("wal-dir");
  const std::uint64_t heartbeat_ms = values.number("heartbeat-interval", 1, 10'000);
  const std::uint64_t election_ms = values.number("election-timeout", 1, 50'000);
  if (election_ms < 5 * heartbeat_ms) {
    values.fail_flag("election-timeout", "must be at least 5 times --heartbeat-interval (" +
                                             std::to_string(heartbeat_ms) + ")");
  }
  node.heartbeat_interval = std::chrono::milliseconds(heartbeat_ms);
  node.election_timeout = std::chrono::milliseconds(election_ms);
  node.quota_bytes = values.number("quota-backend-bytes", 0, std::uint64_t{1} << 46);
  // In etcd 0 stands for the default.
  if (node.quota_bytes == 0) node.quota_bytes = NodeOptions().quota_bytes;
  node.max_request_bytes = config.front.max_request_bytes;
  node.max_txn_operations = values.number("max-txn-ops", 1, 1'000'000);
  node.max_watch_streams = values.number("max-watch-streams", 1, 100'000'000);
  node.max_watchers_per_stream = values.number("max-watchers-per-stream", 1, 100'000'000);
  // As in etcd, 0 stands for the default, and a very short interval is raised.
  constexpr std::chrono::milliseconds kProgressIntervalMin{100};
  const auto progress = values.duration("watch-progress-notify-interval");
  if (progress.count() > 0) {
    node.watch_progress_interval = std::max(progress, kProgressIntervalMin);
    if (progress < kProgressIntervalMin) {
      values.note_flag("watch-progress-notify-interval", "is raised to 100ms, the minimum");
    }
  }
}

void read_compaction(FlagReader& values, Config& config) {
  constexpr std::uint64_t kHoursMax = 24 * 365 * 100;
  const bool by_age =
      values.one_of<bool>("auto-compaction-mode", {{"periodic", true}, {"revision", false}});
  const std::string& retention = values.text("auto-compaction-retention");
  config.node.history_retention = std::chrono::seconds(0);
  config.node.history_yields_to_quota = !values.given("auto-compaction-retention");
  if (!by_age) {
    if (!values.given("auto-compaction-retention")) {
      values.fail_flag("auto-compaction-mode",
                       "needs --auto-compaction-retention, the count of revisions to keep");
      return;
    }
    config.node.history_revisions = static_cast<std::int64_t>(
        values.number("auto-compaction-retention", 0, std::uint64_t{1} << 60));
  } else if (const auto hours = parse_number(retention, kHoursMax)) {
    config.node.history_retention = std::chrono::hours(*hours);
  } else if (const auto age = parse_duration(retention);
             age && (age->count() == 0 || *age >= std::chrono::seconds(1))) {
    config.node.history_retention = std::chrono::duration_cast<std::chrono::seconds>(*age);
  } else {
    values.fail_flag("auto-compaction-retention",
                     "neither a number of hours nor a duration of a second or more such as 5m");
  }
}

void read_initial_cluster(FlagReader& values, Config& config) {
  if (!values.given("initial-cluster")) return;
  const auto named = parse_named_urls(values.text("initial-cluster"));
  if (!named) return values.fail_bootstrap("initial-cluster", named.error().message);
  std::vector<NodeOptions::InitialMember> members;
  for (const NamedUrls& each : *named) members.push_back({each.name, texts(each.urls)});
  const auto self = std::ranges::find(members, config.node.name, &NodeOptions::InitialMember::name);
  if (self == members.end()) {
    values.fail_bootstrap("initial-cluster",
                          "does not name this member, --name=" + config.node.name);
  } else if (are_same_addresses(self->peer_urls, config.node.peer_urls)) {
    // Every founder computes this member's id from the spelling in --initial-cluster.
    config.node.peer_urls = self->peer_urls;
  } else {
    values.fail_bootstrap("initial-cluster", "differs from --initial-advertise-peer-urls=" +
                                                 values.text("initial-advertise-peer-urls"));
  }
  config.node.initial_cluster = std::move(members);
}

// Reads the flags for the checks that find a member with different data.
void read_checks(FlagReader& values, Config& config) {
  config.node.corrupt_check_interval = values.duration("corrupt-check-time");
  config.node.initial_corrupt_check = values.boolean("initial-corrupt-check");
  for (const std::string& gate : split_list(values.text("feature-gates"))) {
    const std::size_t equals = gate.find('=');
    const auto is_on = parse_bool(equals == std::string::npos ? "" : gate.substr(equals + 1));
    if (!is_on) {
      return values.fail_flag("feature-gates", "\"" + gate + "\" is not of the form NAME=BOOL");
    }
    if (gate.substr(0, equals) == "InitialCorruptCheck") {
      config.node.initial_corrupt_check |= *is_on;
    } else if (*is_on) {
      values.note_flag("feature-gates", "has " + gate + ", which changes nothing here");
    }
  }
}

void read_cluster(FlagReader& values, Config& config) {
  NodeOptions& node = config.node;
  const std::vector<Url> listen = values.urls("listen-peer-urls");
  node.peer_urls = texts(values.urls("initial-advertise-peer-urls"));
  node.cluster_token = values.text("initial-cluster-token");
  node.joins = values.one_of<bool>("initial-cluster-state", {{"new", false}, {"existing", true}});
  node.force_new_cluster = values.boolean("force-new-cluster");
  node.pre_vote = values.boolean("pre-vote");
  node.strict_reconfig_check = values.boolean("strict-reconfig-check");
  node.max_learners = values.number("max-learners", 0, 1000);
  read_initial_cluster(values, config);
  if (node.joins && node.initial_cluster.size() < 2) {
    values.fail_bootstrap("initial-cluster-state",
                          "needs --initial-cluster with the members of the cluster and this one");
  }
  node.bootstrap_error = values.bootstrap_error();
  config.serves_members_with_tls = std::ranges::any_of(listen, &Url::is_tls);
  config.peer_auto_tls = read_tls(
      values, kPeerTls, config.serves_members_with_tls ? kPeerTls.urls : nullptr, node.peer_tls);
  node.peer_tls.client_certificate = values.text("peer-client-cert-file");
  node.peer_tls.client_private_key = values.text("peer-client-key-file");
  for (const auto& [one, other] : {std::pair("peer-client-cert-file", "peer-client-key-file"),
                                   std::pair("peer-client-key-file", "peer-client-cert-file")}) {
    if (values.given(one) && !values.given(other))
      values.fail_flag(one, std::string("needs --") + other);
  }
  node.listen_peer_urls = texts(listen);
  node.listens_only_for_others = !values.given("listen-peer-urls");
  for (const Url& url : listen) {
    if (!is_bindable_host(url.host)) {
      values.fail_flag("listen-peer-urls", "\"" + url.host + "\" is no IP address to listen on");
    }
  }
}

void read_accounts(FlagReader& values, Config& config) {
  NodeOptions& node = config.node;
  config.front.certificates_name_users = values.boolean("client-cert-auth");
  node.bcrypt_cost = static_cast<int>(values.number("bcrypt-cost", 4, 31));
  node.token_time_to_live = std::chrono::seconds(values.number("auth-token-ttl", 1, 1'000'000'000));
  const std::string& kind = values.text("auth-token");
  if (kind == "simple") return;
  auto tokens = read_signed_tokens(kind);
  if (!tokens) return values.fail_flag("auth-token", tokens.error().message);
  node.signed_tokens = *std::move(tokens);
}

void read_proxy(FlagReader& values, Config& config) {
  // etcd 2 had the value "off".
  const std::string& endpoints = values.text("proxy");
  if (endpoints.empty() || endpoints == "off") return;
  proxy::ProxyOptions& proxy = config.proxy.emplace();
  proxy.endpoints = split_list(endpoints);
  for (const std::string& endpoint : proxy.endpoints) {
    const auto parsed = client::parse_endpoint(endpoint);
    if (!parsed) values.fail_flag("proxy", parsed.error().message);
    for (const Url& listener : config.front.listen_urls) {
      if (!parsed || !reaches(*parsed, listener)) continue;
      values.fail_flag("proxy", kProxyListensThere);
    }
  }
  proxy.read_age_max = values.duration("proxy-max-age");
  proxy.watchers_per_stream_max = config.node.max_watchers_per_stream;
  proxy.tls = {.ca_file = values.text("proxy-trusted-ca-file"),
               .cert_file = values.text("proxy-cert-file"),
               .key_file = values.text("proxy-key-file")};
}

void read_log(FlagReader& values, Config& config) {
  // etcd's levels above error are for messages after which it exits.
  config.log.level = values.one_of<LogLevel>("log-level", {{"debug", LogLevel::debug},
                                                           {"info", LogLevel::info},
                                                           {"warn", LogLevel::warn},
                                                           {"error", LogLevel::error},
                                                           {"dpanic", LogLevel::error},
                                                           {"panic", LogLevel::error},
                                                           {"fatal", LogLevel::error}});
  config.log.format = values.one_of<LogFormat>(
      "log-format", {{"console", LogFormat::console}, {"json", LogFormat::json}});
  config.log.outputs.clear();
  for (std::string& output : split_list(values.text("log-outputs"))) {
    // In etcd both stand for the default output.
    if (output == "default" || output == "systemd/journal") output = "stderr";
    if (std::ranges::find(config.log.outputs, output) == config.log.outputs.end()) {
      config.log.outputs.push_back(std::move(output));
    }
  }
}

}  // namespace

Result<CommandLine> parse_command_line(const std::vector<std::string>& arguments,
                                       const Environment& environment) {
  Result<GivenFlags> given = gather_flags(arguments, environment);
  if (!given) return given.error();
  if (given->asks_for_help) return CommandLine{std::nullopt, help_text()};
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
  if (values.error()) return *values.error();
  config.notices = std::move(given->notices);
  config.misspellings = std::move(given->misspellings);
  std::ranges::move(values.take_notices(), std::back_inserter(config.notices));
  return CommandLine{std::move(config), ""};
}

}  // namespace conclave::server
