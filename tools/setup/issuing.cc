#include "conclave/setup/issuing.h"

#include <algorithm>
#include <map>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/printing.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/changes.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/issuer.h"
#include "conclave/setup/permissions.h"
#include "conclave/setup/revoking.h"

namespace conclave::setup {
namespace {

// Until authentication is on, every certificate gives full access.
Result<void> ensure_authentication(Issuer& issuer, Client& client, const IssuingOptions& options) {
  Result<bool> is_on = is_authentication_on(client);
  if (!is_on) return is_on.error();
  if (*is_on) return {};
  if (!issuer.site.has_own_authority && !options.enables_authentication) {
    return refusal(
        "authentication is off, so a certificate would give full access. Give the cluster's other "
        "clients their users, and then add --enable-auth");
  }
  issuer.announce("turn authentication on");
  if (issuer.is_dry_run) return {};
  if (Result<void> made = ensure_user_with_role(client, kAdministratorName, kAdministratorName);
      !made)
    return made;
  if (const auto enabled = client::call<api::AuthEnableCall>(client, {}); !enabled)
    return enabled.error();
  is_on = is_authentication_on(client);
  if (!is_on) return is_on.error();
  return *is_on ? Result<void>() : refusal("the cluster has not turned authentication on");
}

// Returns all permissions that the host's role has afterwards.
Result<std::vector<Permission>> give_permissions(
    Issuer& issuer, Client& client, const std::string& name,
    const std::optional<std::vector<std::string>>& roles, const std::vector<Permission>& wanted) {
  const std::string role = role_of_host(name);
  const bool has_role = roles && std::ranges::count(*roles, role) > 0;
  Result<std::vector<Permission>> permissions =
      has_role ? permissions_of(client, role) : std::vector<Permission>();
  if (!permissions) return permissions;
  if (!roles) issuer.announce(formatted("add the user {} with the role {}", name, role));
  if (roles && !roles->empty() && !issuer.is_only_if_needed)
    tell(issuer.is_dry_run, "keep the roles " + joined(*roles, ", "));
  if (roles && !has_role) issuer.announce(formatted("give the user {} the role {}", name, role));
  if (!issuer.is_dry_run) {
    if (Result<void> made = ensure_user_with_role(client, name, role); !made) return made.error();
  }
  for (const Permission& permission : wanted) {
    const std::vector<Permission> before = *permissions;
    add_permission(*permissions, permission);
    if (*permissions != before || !issuer.is_only_if_needed)
      issuer.announce("grant " + permission.text());
  }
  return issuer.is_dry_run ? permissions : grant_permissions(client, role, wanted);
}

// Decides on the list of members, if the CA's directory already describes a cluster.
Result<void> settle_members(Issuer& issuer, const std::vector<Member>& named, bool is_for_restore) {
  Result<Client> client = Error{Errc::unavailable, "the cluster does not answer"};
  if (std::ranges::any_of(issuer.site.members, is_open, &Member::client_url))
    client = issuer.connect();
  if (client) {
    // Only warn on failure, because the new certificates may be what fixes the cluster.
    if (Result<void> done = issuer.reconcile(*client); !done)
      remark("warning: " + done.error().message);
  } else if (is_for_restore) {
    issuer.site = with_members(issuer.site, named);
    issuer.site.has_changed = true;
    issuer.site.awaits_restore = true;
  } else {
    remark("the list of members is the directory's, and could not be checked: " +
           client.error().message);
  }
  if (named.empty() || named == issuer.site.members) return {};
  if (is_for_restore)
    return refusal("the cluster still answers; stop its members before you restore it elsewhere");
  const std::string first_cure =
      client || issuer.site.has_changed
          ? "Use conclave setup member or conclave setup remove to change them"
          : formatted(
                "It does not answer. If it has never run, as after a typing mistake, delete "
                "{}/cluster and repeat this command; then install the new bundles, and "
                "restart any member that waits",
                issuer.directory.string());
  return refusal(
      formatted("{} belongs to a cluster with other members. {}. Add --for-restore if "
                "that cluster is gone, or name another --dir for a new one",
                issuer.directory.string(), first_cure));
}

// Strips everything but certificates from ca.pem, because the members get that file. The original
// is saved, as it may hold the only copy of a key.
Result<void> make_authority_file_public(Issuer& issuer) {
  const std::string& text = issuer.authority.certificate;
  if (text == certificates_of(text)) return {};
  const std::filesystem::path certificate = issuer.directory / "ca.pem";
  const std::filesystem::path key = issuer.directory / "ca.key";
  std::vector<Change> changes{
      WriteFile{issuer.directory / ("ca.pem.original-" + hex(crc32c(text))), text, kPrivate}};
  // If ca.key is a link to ca.pem, stripping ca.pem would also remove the key from ca.key.
  std::error_code absent;
  if (std::filesystem::equivalent(key, certificate, absent))
    changes.emplace_back(WriteFile{
        .path = key, .text = issuer.authority.key, .mode = kPrivate, .replaces_link = true});
  changes.emplace_back(
      WriteFile{.path = certificate, .text = certificates_of(text), .replaces_link = true});
  return issuer.write(changes);
}

Result<void> admit_client(Issuer& issuer, Client& client, const IssuingOptions& options,
                          const std::string& name, const WantedPermissions& wanted) {
  const std::optional<Bundle> former = issuer.read_bundle(Bundle::Kind::client, name);
  const std::optional<std::string> key_namespace =
      former && !options.changes_namespace ? former->key_namespace : options.key_namespace;
  const std::string prefix = key_namespace.value_or("");
  if (former && former->key_namespace.value_or("") != prefix) {
    const std::string change =
        formatted("{} would move from the namespace {} to {}", name,
                  shell_word(former->key_namespace.value_or("")), shell_word(prefix));
    if (!wanted)
      return refusal(change + "; if you mean that, say with --for what it will run there");
    remark("warning: with this bundle, " + change + "; it keeps its former permissions");
  }
  if (!prefix.empty() && (!former || !options.is_only_if_needed))
    tell(options.is_dry_run, "use the namespace " + prefix);
  const auto found = roles_of(client, name);
  if (!found) return found.error();
  const std::optional<std::vector<std::string>>& roles = *found;
  if (!roles && !wanted)
    return invalid(name + " is new, so say what it will run, such as --for 'lock deploy'");
  if (roles && std::ranges::count(*roles, kAdministratorName) > 0)
    return refusal("the user " + name + " is an administrator; choose another name");
  // On etcd, adding the user again would make its revoked keys work, unless the CRL is installed.
  const bool must_hold = !roles && !options.is_crl_installed;
  if (Result<void> good = check_revocation_holds(issuer, client, name, must_hold); !good)
    return good;
  if (Result<void> on = ensure_authentication(issuer, client, options); !on) return on;

  Result<std::vector<Permission>> permissions = give_permissions(
      issuer, client, name, roles, wanted ? wanted(prefix) : std::vector<Permission>());
  if (!permissions) return permissions.error();
  if (!roles && has_unrevoked_login(name, issuer.record, issuer.revocations)) {
    remark(
        formatted("warning: the earlier certificates of {} are still valid, and have these "
                  "permissions too. If "
                  "that was another machine, repeat this command after: conclave setup revoke {}",
                  name, name));
  }
  return issuer.write_bundle(Bundle::Kind::client, name, *std::move(permissions),
                             /*needs_new_key=*/false, key_namespace);
}

// Returns the latest certificate of each member and client, and that of the administrator's bundle.
std::map<std::pair<Bundle::Kind, std::string>, std::string> host_certificates(
    const Issuer& issuer) {
  using enum Bundle::Kind;
  std::map<std::pair<Bundle::Kind, std::string>, std::string> latest;
  for (const auto& [machine, text, facts] : issuer.record) {
    const auto kind = facts.name == kMemberName       ? member
                      : machine == kAdministratorName ? administrator
                                                      : client;
    if (kind == member && issuer.site.find(machine) == nullptr) continue;
    if (const std::optional<Bundle> bundle = issuer.read_bundle(kind, machine)) {
      latest[{kind, machine}] = bundle->own.certificate;
    } else if (kind != administrator) {
      // Somebody has deleted the bundle.
      std::string& kept = latest[{kind, machine}];
      if (facts.not_before >= tls::validity_of_chain(kept).not_before) kept = text;
    }
  }
  return latest;
}

bool is_revoked(const Issuer& issuer, const std::string& certificate) {
  return !issuer.revocations.covering(tls::facts_in(certificate).value_or({})).empty();
}

}  // namespace

Result<void> set_up_cluster(const IssuingOptions& options, const std::vector<std::string>& members,
                            bool is_for_restore) {
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  const bool is_new = issuer->site.members.empty();
  if (is_new && is_for_restore && issuer->authority.certificate.empty())
    return refusal("conclave setup has made no cluster in " + issuer->directory.string());
  const bool is_founding = is_new || is_for_restore;
  const std::size_t count = members.size();
  if (is_founding && count != 1 && count != 3 && count != 5) {
    return invalid(
        "name one, three or five members; an even number survives no more failures than one less");
  }
  const Result<Site> named = members.empty() ? Site() : Site::of(members);
  if (!named) return named.error();
  if (is_new) {
    issuer->site = {
        .members = named->members, .has_changed = is_for_restore, .awaits_restore = is_for_restore};
  }
  Result<void> done = issuer->ensure_authority(is_new);
  if (done && !is_new) done = settle_members(*issuer, named->members, is_for_restore);
  if (done) done = issuer->write_site();
  if (done) done = issuer->write_administrator(issuer->site);
  for (const Member& member : issuer->site.members) {
    if (done) done = issuer->write_bundle(Bundle::Kind::member, member.name);
  }
  if (!issuer->site.awaits_restore) return issuer->finish(done, kInstallHint);
  if (count == 1)
    remark("a member that has gone on alone needs no restore; only install its bundle");
  return issuer->finish(done,
                        "Copy each bundle and the snapshot to its machine, and run there: "
                        "conclave setup restore SNAPSHOT BUNDLE");
}

Result<void> set_up_certificate(const IssuingOptions& options,
                                const std::vector<std::string>& hosts) {
  // The administrator reaches members in containers through a forwarded local port.
  const Member forwarded{"forwarded", "127.0.0.1"};
  std::vector<std::string> names;
  for (const std::string& host : hosts) {
    const std::string wildcard = host.starts_with("*.") ? "*." : "";
    const std::string rest = host.substr(wildcard.size());
    const Result<Member> parsed = Member::parse("member=" + rest);
    // TLS clients reject a wildcard before a single label, such as *.com.
    const bool is_domain = rest.contains('.') && !is_bindable_host(rest);
    if (!parsed || parsed->host != lower_cased(rest) || (!wildcard.empty() && !is_domain)) {
      return invalid("\"" + printable(host) +
                     "\" is no host: write an address or a name without a port, such as "
                     "10.0.0.1, a.example.com or *.example.com");
    }
    names.push_back(wildcard + parsed->host);
  }
  names.push_back(forwarded.host);
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  const std::filesystem::path& directory = issuer->directory;
  if (!issuer->site.members.empty()) {
    return refusal(directory.string() +
                   " belongs to a cluster that conclave setup cluster has made; name another "
                   "--dir");
  }
  Result<void> done = issuer->ensure_authority(/*is_new=*/true);
  if (done) done = make_authority_file_public(*issuer);
  if (done) done = issuer->write_key_pair("member", kMemberName, names);
  if (done) done = issuer->write_administrator(Site{.members = {forwarded}});
  return issuer->finish(done, "");
}

Result<void> set_up_clients(const IssuingOptions& options, const std::vector<std::string>& names,
                            const WantedPermissions& wanted) {
  for (const std::string& name : names) {
    if (Result<void> good = check_name(name); !good) return good;
    if (lower_cased(name) == kAdministratorName || lower_cased(name) == kMemberName)
      return invalid("the name " + name + " is reserved");
  }
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Result<Client> client = issuer->connect_and_reconcile();
  if (!client) return client.error();
  for (const std::string& name : names) {
    if (Result<void> done = admit_client(*issuer, *client, options, name, wanted); !done)
      return done;
  }
  return issuer->finish({}, kInstallHint);
}

Result<void> set_up_administrator(const IssuingOptions& options) {
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  if (const Result<Client> client = issuer->connect_and_reconcile(); !client) return client.error();
  return issuer->finish(issuer->write_bundle(Bundle::Kind::administrator, kAdministratorName,
                                             {{true, true, "health"}}),
                        kInstallHint);
}

Result<std::vector<ListedCertificate>> list_certificates(const std::filesystem::path& directory) {
  Result<Issuer> issuer = Issuer::open({.directory = directory, .days = 1});
  if (!issuer) return issuer.error();
  if (Result<void> good = issuer->ensure_authority(/*is_new=*/false); !good) return good.error();
  std::vector<ListedCertificate> listed;
  const auto add = [&](const std::string& name, std::string_view kind, const std::string& text) {
    if (text.empty()) return;
    listed.push_back({name, kind, tls::validity_of_chain(text), is_revoked(*issuer, text)});
  };
  add("ca.pem", "CA", signing_certificate(issuer->authority).value_or(""));
  add("root.pem", "administrator", text_of_file(issuer->directory / "root.pem").value_or(""));
  add("member.pem", "member", text_of_file(issuer->directory / "member.pem").value_or(""));
  for (const auto& [owner, text] : host_certificates(*issuer))
    add(owner.second, enumerator_name(owner.first), text);
  return listed;
}

Result<void> renew_certificates(IssuingOptions options) {
  options.is_only_if_needed = true;
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  const bool has_site = !issuer->site.members.empty();
  Result<void> done = issuer->ensure_authority(/*is_new=*/false);
  if (done && has_site) done = settle_members(*issuer, {}, /*is_for_restore=*/false);
  if (done && has_site) done = issuer->write_site();
  if (done && !text_of_file(issuer->directory / "root.pem").value_or("").empty())
    done = issuer->write_key_pair(kAdministratorName, kAdministratorName, {});
  const auto shared = tls::facts_in(text_of_file(issuer->directory / "member.pem").value_or(""));
  if (done && shared) done = issuer->write_key_pair("member", kMemberName, shared->hosts);
  const std::time_t ca_start =
      tls::validity_of_chain(signing_certificate(issuer->authority).value_or("")).not_before;
  for (const auto& [owner, text] : host_certificates(*issuer)) {
    const auto& [kind, name] = owner;
    const Bundle former = issuer->read_bundle(kind, name).value_or(Bundle());
    // If the directory records no cluster, only the bundle knows the endpoints.
    if (!has_site) issuer->site = former.site;
    // Skip revoked hosts, because the revocation would not cover a new certificate.
    if (!done || is_revoked(*issuer, text) || issuer->site.members.empty()) continue;
    // Recreate a deleted bundle only when renewal is due, or it would hide the old expiry date.
    const tls::Validity validity = tls::validity_of_chain(text);
    const bool is_due = validity.expires_soon(std::time(nullptr)) || validity.not_before < ca_start;
    if (former.name.empty() && !is_due) continue;
    done = issuer->write_bundle(kind, name, former.permissions, /*needs_new_key=*/false,
                                former.key_namespace);
  }
  return issuer->finish(done, shared ? "" : kInstallHint);
}

}  // namespace conclave::setup
