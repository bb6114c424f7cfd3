#include "conclave/setup/install_plan.h"

#include <algorithm>

#include "conclave/base/text/display.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/split.h"
#include "conclave/tls/common_name.h"
#include "conclave/tls/revocation.h"
#include "conclave/tls/validity.h"

namespace conclave::setup {
namespace {

using LocalStore = HostFacts::Store;

constexpr char kStoppedAdvice[] =
    ". Only conclaved can tell whether the store was ever used, and it is stopped: run systemctl "
    "start conclaved, and repeat this command";

constexpr char kNamespaceSetting[] = "CONCLAVE_NAMESPACE";
constexpr char kAutoSyncSetting[] = "CONCLAVE_AUTO_SYNC_INTERVAL";

bool is_configured_as(const Member& member, const HostFacts& host) {
  return host.server_setting("NAME") == member.name &&
         host.server_setting("INITIAL_ADVERTISE_PEER_URLS") == member.peer_url().text();
}

Result<void> check_client(const Bundle& bundle, const HostFacts& host) {
  const auto is_local = [&](const Member& one) { return is_configured_as(one, host); };
  const Member* const namesake = bundle.site.find(bundle.name);
  const std::string installed = tls::common_name(host.client_certificate);
  const auto short_name = [](const std::string& name) {
    return lower_cased(name.substr(0, name.find('.')));
  };
  const bool fits = short_name(bundle.name) == short_name(host.host_name) ||
                    (namesake != nullptr && is_local(*namesake));
  if (installed.empty() ? !fits : installed != bundle.name) {
    return refusal("it is for the machine " + bundle.name + ", and this is " +
                   (installed.empty() ? host.host_name : installed));
  }
  for (const std::string* text : {&host.client_settings, &host.unit_settings}) {
    const std::string endpoints = settings_in(*text)["CONCLAVE_ENDPOINTS"];
    const std::string present = settings_in(*text)[kNamespaceSetting];
    const bool is_default = endpoints.empty() || endpoints == "127.0.0.1:2379";
    if (const std::string wanted = bundle.key_namespace.value_or(present);
        wanted != present && !(is_default && present.empty())) {
      return refusal("it would move this machine's locks and keys from the namespace " +
                     shell_word(present) + " to " + shell_word(wanted));
    }
    if (is_default) continue;
    const std::vector<std::string> ours = bundle.site.endpoints();
    if (std::ranges::find_first_of(ours, split_at(endpoints, ',')) == ours.end()) {
      return refusal("this machine uses the cluster at " + endpoints +
                     ", which has none of the bundle's members");
    }
  }
  if (host.client_settings.empty() && host.store > LocalStore::unused &&
      std::ranges::none_of(bundle.site.members, is_local)) {
    return refusal(
        std::string("this machine has a store of its own, and scripts that rely on the default "
                    "address would change to the other cluster") +
        (host.store == LocalStore::stopped ? kStoppedAdvice : ""));
  }
  return {};
}

void add_key_pair(std::vector<Change>& changes, const Bundle& bundle, const HostFacts& host,
                  const std::string& stem, const char* group) {
  const std::filesystem::path key = host.directory() / (stem + ".key");
  changes.emplace_back(host.is_live() ? WriteFile{key, bundle.own.key, kForGroup, group}
                                      : WriteFile{key, bundle.own.key, kPrivate});
  changes.emplace_back(WriteFile{host.directory() / (stem + ".pem"), bundle.own.certificate});
}

void add_client(std::vector<Change>& changes, const Bundle& bundle, const HostFacts& host) {
  if (host.is_live() && !host.has_client_group)
    changes.emplace_back(RunProgram{{"groupadd", "--system", kClientGroup}});
  add_key_pair(changes, bundle, host, "client", kClientGroup);
  Settings settings = connection_settings(bundle.site, host.directory(), "client");
  // Clear any login, because it would override the certificate's user.
  settings.insert(
      {{"CONCLAVE_USER", ""}, {"CONCLAVE_PASSWORD", ""}, {"CONCLAVE_PASSWORD_FILE", ""}});
  if (bundle.key_namespace) settings[kNamespaceSetting] = *bundle.key_namespace;
  if (is_bare_namespace(bundle.key_namespace.value_or("")))
    settings["CONCLAVE_BARE_NAMESPACE"] = "true";
  const auto with_ours = [&](const std::string& text) {
    // Add the default auto-sync interval only at the first installation, and only if none is set.
    // At a renewal, the operator may have removed the line, or the bundle may have been recreated.
    Settings present = settings_in(text);
    const bool is_renewal = !host.client_certificate.empty() &&
                            present["CONCLAVE_CERT"] == settings.at("CONCLAVE_CERT");
    const bool adds_interval =
        bundle.learns_members && !is_renewal && !present.contains(kAutoSyncSetting);
    return with_settings(adds_interval ? with_settings(text, {{kAutoSyncSetting, "30s"}}) : text,
                         settings);
  };
  changes.emplace_back(
      WriteFile{host.root / "etc/default/conclave", with_ours(host.unit_settings)});
  changes.emplace_back(WriteFile{host.client_settings_path(), with_ours(host.client_settings)});
  if (!host.has_systemctl) return;
  // These units run unprivileged, so they need the client group to read the key.
  for (const std::string unit : {"catalog", "console", "dns", "fleetlock", "xds"}) {
    changes.emplace_back(
        WriteFile{"/etc/systemd/system/conclave-" + unit + ".service.d/client-key.conf",
                  std::string("[Service]\nSupplementaryGroups=") + kClientGroup + "\n"});
  }
  changes.emplace_back(RunProgram{{"systemctl", "daemon-reload"}, /*is_quiet=*/true});
}

// With `auto`, a new host joins running members, and creates the cluster only if all members are
// new. A former member of a cluster whose membership has changed never creates a cluster.
const char* cluster_state_for(const Site& site, const Member& own, const HostFacts& host) {
  const std::string present = settings_in(host.server_settings)["CONCLAVE_INITIAL_CLUSTER_STATE"];
  if (present == "new" && !site.has_changed) return "new";  // for a founder behind NAT
  if (present == "auto" || !is_configured_as(own, host)) return "auto";
  return site.has_changed || present == "existing" ? "existing" : "auto";
}

// The CA's file and the units, which every kind of bundle needs.
Result<std::vector<Change>> plan_shared_files(const Bundle& bundle, const HostFacts& host) {
  const tls::Validity validity = tls::validity_of_chain(bundle.own.certificate);
  if (!validity.contains(host.now)) {
    return refusal(
        "its certificate " + validity.describe(host.now) +
        "; the clock is wrong here or where the bundle was made, or the bundle is too old");
  }
  const std::filesystem::path authority = host.directory() / "ca.pem";
  std::vector<Change> changes;
  if (host.authority.empty()) {
    changes.emplace_back(WriteFile{authority, bundle.authority});
  } else if (!share_authority(host.authority, bundle.authority)) {
    return refusal("it is for another cluster than " + authority.string() +
                   "; if this machine has left that cluster, move that file away");
  } else if (!is_issued_by(host.authority, bundle.own, bundle.common_name(), bundle.host())) {
    return refusal("its CA is not in " + authority.string() +
                   " yet; append it there on all machines first");
  } else if (holds_private_key(host.authority)) {
    changes.emplace_back(WriteFile{
        .path = authority, .text = certificates_of(host.authority), .replaces_link = true});
  }
  for (const auto& [path, text] : host.missing_units) changes.emplace_back(WriteFile{path, text});
  return changes;
}

// Writes the settings last, because they mark the store in the data directory as this member's.
Result<std::vector<Change>> plan_member(const Bundle& bundle, const HostFacts& host,
                                        bool is_forced) {
  Result<std::vector<Change>> planned = plan_member_files(bundle, host, is_forced);
  if (!planned) return planned;
  std::vector<Change>& changes = *planned;
  const bool is_configured = is_configured_as(*bundle.site.find(bundle.name), host);
  if (host.store > LocalStore::unused && (!is_configured || host.authority.empty())) {
    return refusal("the store in " + host.data_directory().string() +
                   (host.store == LocalStore::used ? " has been used" : " may have data") +
                   (host.store == LocalStore::stopped ? kStoppedAdvice : "") +
                   ". If you do not need it, stop conclaved and move that directory away. To keep "
                   "its keys, save a snapshot, and give it to conclave setup restore");
  }
  if (bundle.site.awaits_restore && host.store <= LocalStore::unused && !is_forced) {
    return refusal(
        "it was made for a restore, so run conclave setup restore SNAPSHOT BUNDLE; to start an "
        "empty cluster instead, add --force");
  }
  if (!is_configured && host.store == LocalStore::unused) {
    changes.emplace_back(
        data_file(host.unused_mark(), "conclave setup has found this store unused.\n"));
    add_systemctl(changes, host, {"stop", "conclaved"});
    changes.emplace_back(
        MoveFile{host.data_directory(),
                 host.data_directory().string() + ".unused-" + std::to_string(host.now)});
  }
  changes.emplace_back(
      WriteFile{host.server_settings_path(),
                with_settings(host.server_settings, member_settings(bundle, host))});
  add_server_start(changes, host, is_configured && host.is_server_running);
  return planned;
}

}  // namespace

std::string HostFacts::server_setting(const std::string& name) const {
  Settings settings = settings_in(server_settings);
  const std::string own = settings["CONCLAVE_" + name];
  return own.empty() ? settings["ETCD_" + name] : own;
}

std::filesystem::path HostFacts::data_directory() const {
  const std::filesystem::path named = server_setting("DATA_DIR");
  if (named.empty()) return root / "var/lib/conclave/data";
  return named.has_filename() ? named : named.parent_path();
}

Settings member_settings(const Bundle& bundle, const HostFacts& host) {
  const Site& site = bundle.site;
  const Member& own = *site.find(bundle.name);
  std::vector<std::string> peers;
  peers.reserve(site.members.size());
  for (const Member& member : site.members)
    peers.push_back(member.name + "=" + member.peer_url().text());
  Settings settings{{"CONCLAVE_INITIAL_CLUSTER", joined(peers, ",")},
                    {"CONCLAVE_INITIAL_CLUSTER_STATE", cluster_state_for(site, own, host)}};
  if (host.server_setting("INITIAL_AUTH").empty()) settings["CONCLAVE_INITIAL_AUTH"] = "true";
  if (!bundle.revocations.entries().empty() && host.server_setting("REVOCATION_FILE").empty())
    settings["CONCLAVE_REVOCATION_FILE"] = host.revocations_path();
  // When certificates are renewed, keep the settings that the operator may have edited.
  if (is_configured_as(own, host)) return settings;
  Member listener = own;
  if (!is_bindable_host(own.host) || !host.has_member_address)
    listener.host = host.member_has_ipv6 ? "::" : "0.0.0.0";
  settings.insert({{"CONCLAVE_NAME", own.name},
                   {"CONCLAVE_DATA_DIR", host.data_directory()},
                   {"CONCLAVE_LISTEN_CLIENT_URLS", listener.client_url().text()},
                   {"CONCLAVE_ADVERTISE_CLIENT_URLS", own.client_url().text()},
                   {"CONCLAVE_LISTEN_PEER_URLS", listener.peer_url().text()},
                   {"CONCLAVE_INITIAL_ADVERTISE_PEER_URLS", own.peer_url().text()},
                   {"CONCLAVE_LISTEN_METRICS_URLS", listener.metrics_url().text()},
                   {"CONCLAVE_CLIENT_CERT_AUTH", "true"},
                   {"CONCLAVE_PEER_CERT_ALLOWED_CN", kMemberName},
                   {"CONCLAVE_CORS", "none"},
                   {"CONCLAVE_HOST_WHITELIST", ""}});
  for (const std::string port : {"CONCLAVE_", "CONCLAVE_PEER_"}) {
    settings[port + "CERT_FILE"] = host.directory() / "member.pem";
    settings[port + "KEY_FILE"] = host.directory() / "member.key";
    settings[port + "TRUSTED_CA_FILE"] = host.directory() / "ca.pem";
  }
  return settings;
}

void add_systemctl(std::vector<Change>& changes, const HostFacts& host,
                   std::vector<std::string> words) {
  words.insert(words.begin(), "systemctl");
  if (host.has_systemctl) changes.emplace_back(RunProgram{std::move(words)});
}

void add_server_start(std::vector<Change>& changes, const HostFacts& host, bool is_running) {
  if (!host.is_server_enabled) add_systemctl(changes, host, {"enable", "--quiet", "conclaved"});
  if (is_running || !host.has_systemctl) return;
  // systemd refuses to start a unit after five failures. Resetting fails if the unit is not loaded.
  changes.emplace_back(
      RunProgram{{"sh", "-c", "systemctl reset-failed conclaved 2> /dev/null; true"},
                 /*is_quiet=*/true});
  // Use --no-block, because the server reports that it is ready only once it has a quorum.
  add_systemctl(changes, host, {"start", "--no-block", "conclaved"});
}

Result<std::vector<Change>> plan_member_files(const Bundle& bundle, const HostFacts& host,
                                              bool is_forced) {
  Result<std::vector<Change>> changes = plan_shared_files(bundle, host);
  if (!changes) return changes;
  const Member& own = *bundle.site.find(bundle.name);
  if (!is_configured_as(own, host) && !host.has_member_address && !is_forced) {
    return refusal(
        "it is for the machine " + own.host +
        ", and this one does not have that address; if the address is forwarded here, add --force");
  }
  if (host.is_live() && !host.has_server_user) {
    changes->emplace_back(
        RunProgram{{"useradd", "--system", "--user-group", "--home-dir=/var/lib/conclave",
                    "--shell=/bin/false", kServerUser}});
  }
  add_key_pair(*changes, bundle, host, "member", kServerUser);
  // Merge the lists, so that installing an old bundle does not undo a newer revocation.
  Result<tls::RevocationList> revocations = tls::RevocationList::decode(host.revocations);
  if (!revocations)
    return refusal(host.revocations_path().string() + ": " + revocations.error().message);
  if (revocations->merge(bundle.revocations))
    changes->emplace_back(WriteFile{host.revocations_path(), revocations->encode()});
  return changes;
}

Result<std::vector<Change>> plan_install(const Bundle& bundle, const HostFacts& host,
                                         bool is_forced) {
  if (bundle.kind == Bundle::Kind::member) return plan_member(bundle, host, is_forced);
  Result<std::vector<Change>> changes = plan_shared_files(bundle, host);
  if (!changes) return changes;
  if (bundle.kind == Bundle::Kind::administrator) {
    add_administrator(*changes, bundle.site, bundle.own, host.directory());
    return changes;
  }
  if (Result<void> good = check_client(bundle, host); !good && !is_forced)
    return refusal(good.error().message + "; if you mean that, add --force");
  add_client(*changes, bundle, host);
  return changes;
}

}  // namespace conclave::setup
