#include "conclave/setup/issuer.h"

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <tuple>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/member_responses.h"
#include "conclave/tls/validity.h"

namespace conclave::setup {
namespace {

constexpr char kSiteFile[] = "cluster";
constexpr char kRevocationsFile[] = "revocations";
constexpr char kRecordDirectory[] = "issued";

// Leaves out hidden files, which an interrupted write may have left.
Result<std::vector<std::filesystem::path>> files_in(const std::filesystem::path& directory,
                                                    const char* extension) {
  std::vector<std::filesystem::path> paths;
  std::error_code error;
  for (const auto& file : std::filesystem::directory_iterator(directory, error)) {
    if (file.path().extension() == extension && !file.path().filename().string().starts_with('.'))
      paths.push_back(file.path());
  }
  if (error && error != std::errc::no_such_file_or_directory)
    return Error{Errc::io, formatted("cannot read {}: {}", directory.string(), error.message())};
  std::ranges::sort(paths);
  return paths;
}

std::vector<std::string> hosts_of(const Bundle& bundle) {
  if (bundle.kind != Bundle::Kind::member) return {};
  return {bundle.host()};
}

}  // namespace

Result<Issuer> Issuer::open(const IssuingOptions& options) {
  if (options.days < 1 || options.days > 3650) return invalid("--days must be from 1 to 3650");
  const char* const home = std::getenv("HOME");  // NOLINT(concurrency-mt-unsafe): one thread yet
  std::filesystem::path named = options.directory;
  if (named.empty()) named = std::filesystem::path(home != nullptr ? home : ".") / "conclave-ca";
  std::error_code unknown;
  Issuer issuer;
  issuer.directory = std::filesystem::absolute(named, unknown);
  issuer.is_dry_run = options.is_dry_run;
  issuer.is_only_if_needed = options.is_only_if_needed;
  issuer.days_ = options.days;
  issuer.given_ = options.connection;
  // Lock the directory, because configuration management may run `setup` for many hosts at once.
  issuer.lock_ = UniqueFd(::open(issuer.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (issuer.lock_) ::flock(issuer.lock_.get(), LOCK_EX);
  if (Result<void> read = issuer.read_files(); !read) return read.error();
  if (Result<void> read = issuer.read_record(); !read) return read.error();
  if (holds_private_key(issuer.authority.certificate) ||
      std::ranges::any_of(issuer.bundles, &Bundle::had_authority_key)) {
    remark("warning: ca.pem in " + issuer.directory.string() +
           " has or had a private key in it, which an earlier release may have put into every "
           "bundle. If a machine has got that file or such a bundle, replace the CA. Otherwise "
           "keep only certificates in that file");
  }
  return issuer;
}

Result<void> Issuer::read_files() {
  std::string members;
  std::string revoked;
  for (const auto& [file, text] :
       {std::pair<const char*, std::string*>("ca.pem", &authority.certificate),
        {"ca.key", &authority.key},
        {kSiteFile, &members},
        {kRevocationsFile, &revoked}}) {
    Result<std::string> read = text_of_file(directory / file);
    if (!read) return read.error();
    *text = *std::move(read);
  }
  const auto damaged = [&](const char* file, const Error& error) {
    return refusal((directory / file).string() + " is damaged: " + error.message);
  };
  const Result<tls::RevocationList> list = tls::RevocationList::decode(revoked);
  if (!list) return damaged(kRevocationsFile, list.error());
  revocations = *list;
  if (members.empty()) return {};
  const Result<Site> decoded = Site::decode(members);
  if (!decoded) return damaged(kSiteFile, decoded.error());
  site = *decoded;
  return {};
}

Result<void> Issuer::read_record() {
  const auto recorded = files_in(directory / kRecordDirectory, ".pem");
  if (!recorded) return recorded.error();
  for (const std::filesystem::path& path : *recorded) {
    const Result<std::string> text = text_of_file(path);
    if (!text) return text.error();
    remember(path.stem().stem(), *text);
  }
  const auto bundle_paths = files_in(directory, ".bundle");
  if (!bundle_paths) return bundle_paths.error();
  for (const std::filesystem::path& path : *bundle_paths) {
    const Result<std::string> bytes = read_file(path);
    const Result<Bundle> bundle = bytes ? Bundle::decode(*bytes) : bytes.error();
    if (!bundle || !share_authority(bundle->authority, authority.certificate)) continue;
    remember(bundle->name, bundle->own.certificate);
    bundles.push_back(*bundle);
  }
  const Result<KeyPair> administrator = read_key_pair(kAdministratorName);
  if (!administrator) return administrator.error();
  remember(kAdministratorName, administrator->certificate);
  has_record_gaps = record.size() > recorded->size();
  return {};
}

void Issuer::remember(const std::string& machine, const std::string& certificate) {
  if (std::ranges::contains(record, certificate, &IssuedCertificate::text)) return;
  const std::optional<tls::CertificateFacts> facts = tls::facts_in(certificate);
  if (!facts) return;
  const auto is_same = [&](const IssuedCertificate& one) {
    return one.facts.serial == facts->serial;
  };
  if (std::ranges::none_of(record, is_same))
    record.push_back({machine, certificates_of(certificate), *facts});
}

void Issuer::announce(const std::string& step) {
  has_changed_anything_ = true;
  tell(is_dry_run, step);
}

Result<void> Issuer::write(const std::vector<Change>& changes) {
  has_changed_anything_ |= changes_anything(changes);
  return carry_out(changes, is_dry_run);
}

Result<void> Issuer::finish(Result<void> done, const std::string& hint) const {
  if (!done) return done;
  if (!has_changed_anything_) tell(false, "There is nothing to do.");
  if (has_changed_anything_ && !is_dry_run && !hint.empty()) tell(false, hint);
  return done;
}

Error Issuer::unusable_authority(const Error& cause) const {
  if (authority.key.empty() || authority.certificate.empty()) {
    return refusal(directory.string() +
                   " lacks ca.pem or ca.key; --dir names the directory that conclave setup "
                   "cluster has made");
  }
  return refusal(formatted("the CA in {} cannot be used: {}", directory.string(), cause.message));
}

Result<void> Issuer::ensure_authority(bool is_new) {
  const bool was_interrupted = site.has_own_authority && record.empty() && !authority.key.empty();
  if (!authority.certificate.empty() || !(is_new || was_interrupted)) {
    const Result<std::string> signer = signing_certificate(authority);
    return signer ? Result<void>() : unusable_authority(signer.error());
  }
  std::vector<Change> changes;
  if (authority.key.empty()) {
    authority.key = new_key();
    changes.emplace_back(WriteFile{directory / "ca.key", authority.key, kPrivate});
  }
  const Result<std::string> certificate = self_signed_authority(authority.key);
  if (!certificate) return refusal(directory.string() + ": " + certificate.error().message);
  authority.certificate = *certificate;
  site.has_own_authority = true;
  // Write the site file first. After a crash, a lone ca.pem would look like the user's own CA.
  if (!site.members.empty()) changes.emplace_back(WriteFile{directory / kSiteFile, site.encode()});
  changes.emplace_back(WriteFile{directory / "ca.pem", *certificate});
  return write(changes);
}

Result<void> Issuer::write_site() {
  if (is_site_from_endpoints_) return {};
  std::vector<Change> changes{WriteFile{directory / kSiteFile, site.encode()}};
  const Result<KeyPair> administrator = read_key_pair(kAdministratorName);
  if (!administrator) return administrator.error();
  // This changes only the endpoints in admin.env.
  if (is_usable(*administrator, kAdministratorName, {}))
    add_administrator(changes, site, *administrator, directory);
  return write(changes);
}

Result<void> Issuer::write_revocations() {
  return write({WriteFile{directory / kRevocationsFile, revocations.encode()}});
}

Result<KeyPair> Issuer::read_key_pair(const std::string& stem) const {
  const Result<std::string> certificate = text_of_file(directory / (stem + ".pem"));
  if (!certificate) return certificate.error();
  const Result<std::string> key = text_of_file(directory / (stem + ".key"));
  if (!key) return key.error();
  return KeyPair{certificates_of(*certificate), *key};
}

std::filesystem::path Issuer::bundle_path(Bundle::Kind kind, const std::string& name) const {
  const bool is_taken = kind != Bundle::Kind::member && site.find(name) != nullptr;
  return directory / (name + (is_taken ? ".client.bundle" : ".bundle"));
}

std::optional<Bundle> Issuer::read_bundle(Bundle::Kind kind, const std::string& name) const {
  const Result<std::string> bytes = read_file(bundle_path(kind, name));
  const Result<Bundle> bundle = bytes ? Bundle::decode(*bytes) : bytes.error();
  if (!bundle || bundle->kind != kind || bundle->name != name) return std::nullopt;
  return *bundle;
}

bool Issuer::is_usable(const KeyPair& pair, const std::string& name,
                       const std::vector<std::string>& hosts) const {
  const std::optional<tls::CertificateFacts> facts = tls::facts_in(pair.certificate);
  const auto is_for = [&](const std::string& host) {
    return is_issued_by(authority.certificate, pair, name, host);
  };
  return facts && facts->hosts.size() == hosts.size() && is_for("") &&
         std::ranges::all_of(hosts, is_for) &&
         tls::validity_of_chain(pair.certificate).contains(std::time(nullptr)) &&
         revocations.covering(*facts).empty();
}

bool Issuer::may_keep(const KeyPair& pair, const std::string& name,
                      const std::vector<std::string>& hosts) const {
  if (!is_only_if_needed || !is_usable(pair, name, hosts)) return false;
  // During a CA rotation, ca.pem also has the old CA, so check against the signing CA only.
  const Result<std::string> signer = signing_certificate(authority);
  return signer && is_issued_by(*signer, pair, name, "") &&
         !tls::validity_of_chain(pair.certificate).expires_soon(std::time(nullptr));
}

Result<KeyPair> Issuer::certify(const std::string& machine, const std::string& name,
                                const std::vector<std::string>& hosts) {
  Result<KeyPair> pair = issue(authority, name, hosts, days_, revocations);
  if (!pair) return unusable_authority(pair.error());
  remember(machine, pair->certificate);
  // Record all of the host's certificates. Release 0.5 kept only a copy that we will overwrite.
  std::vector<Change> changes;
  for (const IssuedCertificate& one : record) {
    if (one.machine != machine) continue;
    changes.emplace_back(WriteFile{
        directory / kRecordDirectory / (machine + "." + one.facts.serial + ".pem"), one.text});
  }
  if (Result<void> done = write(changes); !done) return done.error();
  return pair;
}

Result<void> Issuer::write_key_pair(const std::string& stem, const std::string& name,
                                    const std::vector<std::string>& hosts) {
  Result<KeyPair> pair = read_key_pair(stem);
  if (pair && !may_keep(*pair, name, hosts)) pair = certify(name, name, hosts);
  if (!pair) return pair.error();
  return write({WriteFile{directory / (stem + ".key"), pair->key, kPrivate},
                WriteFile{directory / (stem + ".pem"), pair->certificate}});
}

Result<void> Issuer::write_administrator(const Site& reached_at) {
  Result<KeyPair> pair = read_key_pair(kAdministratorName);
  if (pair && !may_keep(*pair, kAdministratorName, {}))
    pair = certify(kAdministratorName, kAdministratorName, {});
  if (!pair) return pair.error();
  std::vector<Change> changes;
  add_administrator(changes, reached_at, *pair, directory);
  return write(changes);
}

Result<void> Issuer::write_bundle(Bundle::Kind kind, const std::string& name,
                                  std::vector<Permission> permissions, bool needs_new_key,
                                  const std::optional<std::string>& key_namespace) {
  // The same permissions must give the same file, in whatever order they were granted.
  std::ranges::sort(permissions, {},
                    [](const Permission& one) { return std::tie(one.key, one.range_end); });
  Bundle bundle{.kind = kind,
                .name = name,
                .site = site,
                .authority = authority.certificate,
                .permissions = std::move(permissions),
                .key_namespace = key_namespace};
  if (kind == Bundle::Kind::member) bundle.revocations = revocations;
  const std::optional<Bundle> former = read_bundle(kind, name);
  const bool keeps_key =
      former && !needs_new_key && may_keep(former->own, bundle.common_name(), hosts_of(bundle));
  const Result<KeyPair> pair =
      keeps_key ? former->own : certify(name, bundle.common_name(), hosts_of(bundle));
  if (!pair) return pair.error();
  bundle.own = *pair;
  // Enable auto-sync only for a new client, because an existing host may have to use a proxy.
  bundle.learns_members = former ? former->learns_members : kind == Bundle::Kind::client;
  return write({WriteFile{bundle_path(kind, name), bundle.encode(), kPrivate}});
}

Result<void> Issuer::update_member_bundles() {
  std::vector<Change> changes;
  for (const Member& member : site.members) {
    std::optional<Bundle> bundle = read_bundle(Bundle::Kind::member, member.name);
    if (!bundle || bundle->host() != member.host) continue;
    bundle->site = site;
    bundle->revocations = revocations;
    changes.emplace_back(
        WriteFile{bundle_path(bundle->kind, member.name), bundle->encode(), kPrivate});
  }
  return write(changes);
}

Result<void> Issuer::take_site_from_endpoints() {
  if (given_.endpoints.empty())
    return refusal("conclave setup has made no cluster in " + directory.string() +
                   "; name yours with --endpoints");
  std::vector<std::string> members;
  for (const std::string& endpoint : given_.endpoints) {
    const Result<Url> url = parse_url(endpoint);
    if (!url || !url->is_tls())
      return invalid("a certificate needs endpoints of the form https://HOST:PORT, not " +
                     printable(endpoint));
    members.push_back(std::to_string(members.size() + 1) + "=" + url->address());
  }
  const Result<Site> named = Site::of(members);
  if (!named) return named.error();
  site = *named;
  is_site_from_endpoints_ = true;
  return {};
}

Result<Client> Issuer::connect() {
  if (const Result<std::string> signer = signing_certificate(authority); !signer)
    return unusable_authority(signer.error());
  if (site.members.empty()) {
    if (Result<void> taken = take_site_from_endpoints(); !taken) return taken.error();
  }
  const bool has_login = !given_.tls.cert_file.empty() || !given_.user.empty();
  ClientOptions options = is_site_from_endpoints_ && has_login
                              ? given_
                              : options_of(site, directory, kAdministratorName);
  options.endpoints = site.endpoints();
  options.dial_timeout = std::max(options.dial_timeout, given_.dial_timeout);
  options.request_timeout = given_.request_timeout;
  std::error_code absent;
  const std::filesystem::path own = directory / "root.pem";
  if (options.tls.cert_file == own.string() ||
      std::filesystem::equivalent(options.tls.cert_file, own, absent)) {
    const Result<KeyPair> pair = read_key_pair(kAdministratorName);
    if (!pair) return pair.error();
    if (!is_usable(*pair, kAdministratorName, {})) {
      if (Result<void> done = write_key_pair(kAdministratorName, kAdministratorName, {}); !done)
        return done.error();
    }
  }
  Result<Client> client = Client::connect(options);
  if (!client) return client;
  if (const auto read = client->get({.key = "health"}); !read)
    return with_cause(read.error(), site);
  return client;
}

Result<Client> Issuer::connect_and_reconcile() {
  Result<Client> client = connect();
  if (!client) return client;
  Result<void> done = reconcile(*client);
  if (done) done = write_site();
  if (done) done = update_member_bundles();
  if (!done) return done.error();
  return client;
}

Result<void> Issuer::reconcile(Client& client) {
  if (!is_site_from_endpoints_) {
    const Result<std::vector<ListedMember>> listed = list_members(client);
    if (!listed) return listed.error();
    const MembershipPlan plan = plan_adoption(site, *listed);
    for (const std::string& line : plan.remarks) remark(line);
    if (plan.site.members != site.members) {
      std::vector<std::string> texts;
      texts.reserve(plan.site.members.size());
      for (const Member& member : plan.site.members) texts.push_back(member.text());
      remark("the cluster's members are now " + joined(texts, " "));
    }
    site = plan.site;
  }
  return share_revocations(client);
}

Result<std::vector<std::string>> Issuer::learn_revocations(Client& client) {
  const auto roles = client::call<api::RoleListCall>(client, {});
  if (!roles) return roles.error();
  const tls::RevocationList stored(
      std::vector<std::string>(roles->roles().begin(), roles->roles().end()));
  if (revocations.merge(stored)) {
    if (Result<void> done = write_revocations(); !done) return done.error();
  }
  return revocations.missing_from(stored);
}

Result<void> Issuer::share_revocations(Client& client) {
  const Result<std::vector<std::string>> missing = learn_revocations(client);
  if (!missing) return missing.error();
  if (missing->empty()) return {};
  // A revocation that was added offline has not been checked against the running members yet.
  const Result<std::vector<MemberResponse>> responses = ask_members(client, site);
  if (!responses) return responses.error();
  for (const std::string& entry : *missing) {
    std::string objection = objection_to(entry, *responses);
    if (objection.empty()) {
      announce("add the revocation " + entry);
      if (is_dry_run) continue;
      etcdserverpb::AuthRoleAddRequest role;
      role.set_name(entry);
      const auto added = client::call<api::RoleAddCall>(client, role);
      if (added) continue;
      // A member that knows the revocation may have added it to the store meanwhile.
      const Result<std::vector<std::string>> rest = learn_revocations(client);
      if (rest && std::ranges::count(*rest, entry) == 0) continue;
      const Error& error = added.error();
      // A refusal with a known reason, such as a missing permission, is not about this revocation.
      if (!rest || error.code != Errc::refused || error.reason != ErrorReason::none) {
        return Error{error.code, formatted("the cluster has not taken {} from {}: {}", entry,
                                           (directory / kRevocationsFile).string(), error.message)};
      }
      objection = error.message;
    }
    remark(std::string("warning: ")
               .append(entry)
               .append(" is withdrawn, and its certificates stay valid until you repeat conclave "
                       "setup revoke NAME: ")
               .append(objection));
    // Remove the revocation from the bundles too, or a member would enforce it without any check.
    if (Result<void> done = withdraw_revocations({entry}); !done) return done;
  }
  return {};
}

Result<void> Issuer::withdraw_revocations(const std::vector<std::string>& entries) {
  revocations = tls::RevocationList(revocations.missing_from(tls::RevocationList(entries)));
  withdrawn_count += entries.size();
  const Result<void> done = update_member_bundles();
  return done ? write_revocations() : done;
}

}  // namespace conclave::setup
