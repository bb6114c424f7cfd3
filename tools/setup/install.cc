#include "conclave/setup/install.h"

#include <algorithm>
#include <chrono>
#include <iostream>
#include <thread>
#include <utility>

#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/hooks/hook_file.h"
#include "conclave/runner/rollout/own_address.h"
#include "conclave/session/queue.h"
#include "conclave/setup/diagnosis.h"

namespace conclave::setup {
namespace {

bool is_there(const std::filesystem::path& path) {
  return ::access(path.c_str(), F_OK) == 0;
}

bool has_unit(const std::string& name) {
  return std::ranges::any_of(
      std::initializer_list<const char*>{"/etc", "/lib", "/usr/lib", "/usr/local/lib"},
      [&](const char* top) {
        return is_there(std::filesystem::path(top) / "systemd/system" / name);
      });
}

// Finds the tarball's systemd units that are not installed yet. The packages install their own.
Result<void> find_missing_units(HostFacts& host, bool needs_server) {
  const std::filesystem::path shipped = "/usr/share/conclave/systemd";
  std::error_code absent;
  for (const auto& file : std::filesystem::directory_iterator(shipped, absent)) {
    const std::string name = file.path().filename();
    const bool is_unit = name.ends_with(".service") || name.ends_with(".timer");
    const std::filesystem::path place =
        is_unit ? "/etc/systemd/system/" + name : "/etc/default/conclave-reboot";
    if (is_unit ? has_unit(name) : name != "conclave-reboot.default" || is_there(place)) continue;
    Result<std::string> text = read_file(file.path());
    if (!text) return text.error();
    // Strip /usr/bin/ from the program's path, so that systemd also searches /usr/local/bin.
    constexpr std::string_view kPackaged = "=/usr/bin/";
    if (const std::size_t at = text->find(kPackaged); at != std::string::npos)
      text->replace(at, kPackaged.size(), "=");
    host.missing_units[place] = *std::move(text);
  }
  const bool has_server =
      runner::why_cannot_start("conclaved").empty() &&
      (!is_there("/run/systemd/system") || has_unit("conclaved.service") || is_there(shipped));
  if (has_server || !needs_server) return {};
  return Error{Errc::io,
               "the server is missing: install the package conclaved, or the tarball's programs "
               "and its folder systemd in " +
                   shipped.parent_path().string()};
}

ClientOptions with_timeouts(ClientOptions client, const InstallOptions& options) {
  client.dial_timeout = std::max(client.dial_timeout, options.dial_timeout);
  client.request_timeout = std::max(client.request_timeout, options.request_timeout);
  return client;
}

// Waits while the server is starting or is queued to start, as happens just after a boot. Returns
// false if the server is stopped.
bool await_server(const Url& url) {
  const RunProgram is_on_its_way{{"sh", "-c",
                                  "systemctl show conclaved -p ActiveState -p Job 2> /dev/null | "
                                  "grep -Eq '^(ActiveState=activ|Job=[1-9])'"},
                                 /*is_quiet=*/true};
  const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  for (bool has_told = false; !is_open(url) && std::chrono::steady_clock::now() < end;) {
    if (!carry_out({is_on_its_way}, /*is_dry_run=*/false)) return false;
    if (!std::exchange(has_told, true)) remark("waiting for conclaved to start");
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  return true;
}

// Finds out whether the local store was ever used, which only its running server can tell.
HostFacts::Store examine_store(const HostFacts& host, Bundle::Kind kind,
                               const InstallOptions& options) {
  using enum HostFacts::Store;
  std::error_code error;
  const bool has_files = !std::filesystem::is_empty(host.data_directory(), error) &&
                         error != std::errc::no_such_file_or_directory;
  const HostFacts::Store if_silent = !has_files                     ? none
                                     : is_there(host.unused_mark()) ? unused
                                                                    : unknown;
  std::string url = settings_in(host.server_settings)["CONCLAVE_LISTEN_CLIENT_URLS"];
  if (url.empty() && host.is_live()) url = "http://127.0.0.1:2379";
  const Result<std::vector<Url>> urls = parse_urls(url);
  if (!urls || urls->front().is_tls() || (!has_files && kind != Bundle::Kind::client))
    return if_silent;
  if (if_silent == unknown && host.has_systemctl && !await_server(urls->front())) return stopped;
  if (!is_open(urls->front())) return if_silent;
  Result<Client> client =
      Client::connect(with_timeouts({.endpoints = {urls->front().text()}}, options));
  if (!client) return unknown;
  const auto read = client->get({.key = "health"});
  if (!read) return read.error().code == Errc::permission_denied ? used : unknown;
  const auto users = client::call<api::UserListCall>(*client, {});
  const auto members = client::call<api::MemberListCall>(*client, {});
  if (read->revision > 1 || !users || users->users_size() > 0 || !members ||
      members->members_size() > 1)
    return used;
  // Without systemd we cannot stop the server, so a member's store must not be moved aside.
  return host.has_systemctl || kind != Bundle::Kind::member ? unused : unknown;
}

void warn_of_authority_key(const std::string& file) {
  remark("warning: " + file +
         " has a private key, which is probably the CA's. Whoever has read it can administer the "
         "cluster, so replace the CA: see \"Replacing the CA\" in docs/security.md");
}

}  // namespace

Result<Bundle> read_bundle(const std::string& path) {
  const Result<std::string> bytes =
      path == "-" ? read_limited(std::cin) : read_file(path, kParsedBytesMax);
  return bytes ? Bundle::decode(*bytes) : bytes.error();
}

Result<HostFacts> gather_facts(const Bundle* bundle, const std::filesystem::path& root) {
  std::error_code unknown;
  const std::filesystem::path top = std::filesystem::absolute(root, unknown);
  if (unknown) return invalid("--root names no directory");
  if (top == "/" && ::geteuid() != 0) return Error{Errc::io, "run this command as root"};
  HostFacts host{
      .root = top, .now = std::time(nullptr), .host_name = HolderInfo::of_this_process("").host};
  for (const auto& [path, text] : {std::pair(host.directory() / "ca.pem", &host.authority),
                                   {host.directory() / "client.pem", &host.client_certificate},
                                   {host.client_settings_path(), &host.client_settings},
                                   {top / "etc/default/conclave", &host.unit_settings},
                                   {host.revocations_path(), &host.revocations},
                                   {host.server_settings_path(), &host.server_settings}}) {
    Result<std::string> read = text_of_file(path);
    if (!read) return read.error();
    *text = *std::move(read);
  }
  if (bundle != nullptr && bundle->had_authority_key) warn_of_authority_key("the bundle's ca.pem");
  if (holds_private_key(host.authority)) warn_of_authority_key(host.directory() / "ca.pem");
  const bool is_member = bundle == nullptr || bundle->kind == Bundle::Kind::member;
  if (is_member && bundle != nullptr) {
    host.has_member_address = !runner::is_foreign_host(bundle->host());
    host.member_has_ipv6 =
        std::ranges::any_of(runner::with_addresses(bundle->host()),
                            [](const std::string& one) { return one.contains(':'); });
  }
  host.has_server_user =
      ::getpwnam(kServerUser) != nullptr;  // NOLINT(concurrency-mt-unsafe): one thread yet
  host.has_client_group =
      ::getgrnam(kClientGroup) != nullptr;  // NOLINT(concurrency-mt-unsafe): one thread yet
  host.has_systemctl = host.is_live() && runner::why_cannot_start("systemctl").empty();
  if (host.has_systemctl) {
    if (Result<void> found = find_missing_units(host, is_member); !found) return found.error();
    host.is_server_enabled =
        is_there("/etc/systemd/system/multi-user.target.wants/conclaved.service");
  }
  return host;
}

Result<void> install(const InstallOptions& options) {
  const bool is_piped = options.bundle_path == "-";
  const std::string path = is_piped ? "the bundle" : options.bundle_path;
  const bool is_dry_run = options.is_dry_run;
  const auto refused = [&](const Error& error) {
    return Error{Errc::refused, path + " is not installed: " + error.message};
  };
  const Result<Bundle> bundle = read_bundle(options.bundle_path);
  if (!bundle) return refused(bundle.error());
  Result<HostFacts> host = gather_facts(&*bundle, options.root);
  if (!host)
    return host.error().code == Errc::invalid_argument ? host.error() : refused(host.error());
  const bool is_member = bundle->kind == Bundle::Kind::member;
  host->store = examine_store(*host, bundle->kind, options);
  host->is_server_running =
      is_member && host->has_systemctl && is_open(bundle->site.find(bundle->name)->peer_url());
  const Result<std::vector<Change>> changes = plan_install(*bundle, *host, options.is_forced);
  if (!changes) return refused(changes.error());
  const bool is_needed = changes_anything(*changes);
  if (!is_needed) tell(false, "Nothing to do: " + path + " is installed already.");
  if (Result<void> done = carry_out(*changes, is_dry_run, host->data_directory());
      !done || is_dry_run)
    return done;
  if (!is_piped)
    tell(false, "The bundle has a private key, so delete " + path + " when you are done.");
  if (!is_member) {
    const char* const stem = bundle->kind == Bundle::Kind::client ? "client" : kAdministratorName;
    return try_client(*bundle,
                      with_timeouts(options_of(bundle->site, host->directory(), stem), options));
  }
  if (host->has_systemctl) return try_member(*bundle, host->now);
  if (is_needed)
    tell(false,
         "Now start conclaved with the variables in " + host->server_settings_path().string());
  return {};
}

}  // namespace conclave::setup
