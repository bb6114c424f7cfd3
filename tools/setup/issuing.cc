#include "conclave/setup/issuing.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/changes.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/rights.h"

namespace conclave::setup {
namespace {

constexpr char kSiteFile[] = "cluster";

// The directory with the CA, and the flags that all steps have.
struct Issuer {
  std::filesystem::path directory{};
  KeyPair authority{};
  Site site{};  // without members if `setup` has made no cluster here
  std::int64_t days = 0;
  bool is_dry_run = false;

  static Result<Issuer> open(const IssuingOptions& options) {
    const char* const home = std::getenv("HOME");  // NOLINT(concurrency-mt-unsafe): one thread yet
    std::filesystem::path named = options.directory;
    if (named.empty()) named = std::filesystem::path(home != nullptr ? home : ".") / "conclave-ca";
    std::error_code unknown;
    Issuer issuer{.directory = std::filesystem::absolute(named, unknown),
                  .days = options.days,
                  .is_dry_run = options.is_dry_run};
    if (issuer.days < 1 || issuer.days > 3650) return invalid("--days must be from 1 to 3650");
    std::string members;
    for (const auto& [file, text] : {std::pair("ca.pem", &issuer.authority.certificate),
                                     {"ca.key", &issuer.authority.key},
                                     {kSiteFile, &members}}) {
      Result<std::string> read = text_of_file(issuer.directory / file);
      if (!read) return read.error();
      *text = *std::move(read);
    }
    if (members.empty()) return issuer;
    const Result<Site> site = Site::decode(members);
    if (!site)
      return refusal((issuer.directory / kSiteFile).string() +
                     " is damaged: " + site.error().message);
    issuer.site = *site;
    return issuer;
  }

  // Makes a CA if the directory has none, and adds its files to `changes`.
  Result<void> ensure_authority(std::vector<Change>& changes) {
    if (!authority.certificate.empty()) return {};
    // An interrupted run may have left the key.
    if (authority.key.empty()) {
      authority.key = new_key();
      changes.emplace_back(WriteFile{directory / "ca.key", authority.key, kPrivate});
    }
    const Result<std::string> certificate = self_signed_authority(authority.key);
    if (!certificate) return refusal(directory.string() + ": " + certificate.error().message);
    authority.certificate = *certificate;
    site.has_own_authority = true;
    changes.emplace_back(WriteFile{directory / "ca.pem", *certificate});
    return {};
  }

  Result<KeyPair> certify(const std::string& name, const std::string& hosts = "") const {
    if (authority.key.empty() || authority.certificate.empty()) {
      return refusal(directory.string() +
                     " lacks ca.pem or ca.key; --dir names the directory that conclave setup "
                     "cluster has made");
    }
    Result<KeyPair> pair = issue(authority, name, hosts, days);
    return pair ? pair
                : refusal("the CA in " + directory.string() +
                          " cannot be used: " + pair.error().message);
  }

  Result<void> write_bundle(Bundle::Kind kind, const std::string& name,
                            std::vector<Right> rights = {}) const {
    Bundle bundle{.kind = kind,
                  .name = name,
                  .site = site,
                  .authority = authority.certificate,
                  .rights = std::move(rights)};
    const Result<KeyPair> pair = certify(bundle.common_name(), bundle.host());
    if (!pair) return pair.error();
    bundle.own = *pair;
    const bool is_taken = kind != Bundle::Kind::member && site.find(name) != nullptr;
    return carry_out({WriteFile{directory / (name + (is_taken ? ".client.bundle" : ".bundle")),
                                bundle.encode(), kPrivate}},
                     is_dry_run);
  }

  // Also renews the administrator's certificate.
  Result<void> write_site(std::vector<Change> changes = {}) const {
    const Result<KeyPair> administrator = certify(kAdministratorName);
    if (!administrator) return administrator.error();
    changes.emplace_back(WriteFile{directory / kSiteFile, site.encode()});
    add_administrator(changes, site, *administrator, directory);
    return carry_out(changes, is_dry_run);
  }

  // Without a cluster of its own, the flags name the cluster and the administrator's login.
  Result<Client> connect_as_administrator(const ClientOptions& given) {
    if (const Result<KeyPair> trial = certify(kAdministratorName); !trial) return trial.error();
    ClientOptions options = options_of(site, directory, kAdministratorName);
    if (site.members.empty()) {
      if (given.endpoints.empty())
        return refusal("conclave setup has made no cluster in " + directory.string() +
                       "; name yours with --endpoints");
      std::vector<std::string> members;
      for (const std::string& endpoint : given.endpoints) {
        const Result<Url> url = parse_url(endpoint);
        if (!url || !url->is_tls())
          return invalid("a certificate needs endpoints of the form https://HOST:PORT, not " +
                         printable(endpoint));
        members.push_back(std::to_string(members.size() + 1) + "=" + url->address());
      }
      const Result<Site> named = Site::of(members);
      if (!named) return named.error();
      site = *named;
      if (!given.tls.cert_file.empty() || !given.user.empty()) options = given;
      options.endpoints = site.endpoints();
    }
    options.request_timeout = given.request_timeout;
    Result<Client> client = Client::connect(options);
    if (!client) return client;
    if (const auto read = client->get({.key = "health"}); !read)
      return with_cause(read.error(), site);
    return client;
  }
};

// Until authentication is on, every certificate gives full access.
Result<void> ensure_authentication(const Issuer& issuer, Client& client,
                                   const IssuingOptions& options) {
  Result<bool> is_on = is_authentication_on(client);
  if (!is_on) return is_on.error();
  if (*is_on) return {};
  if (!issuer.site.has_own_authority && !options.enables_authentication) {
    return refusal(
        "authentication is off, so a certificate would give full access. Give the cluster's other "
        "clients their users, and then add --enable-auth");
  }
  tell(issuer.is_dry_run, "turn authentication on");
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

// The cluster refuses a change until its members have been connected for five seconds.
template <class Call>
Result<void> change_members(Client& client, const typename Call::Request& request) {
  for (int attempts_left = 15;; --attempts_left) {
    const auto reply = client::call<Call>(client, request);
    if (reply) return {};
    if (reply.error().reason != ErrorReason::cluster_unhealthy || attempts_left == 0)
      return reply.error();
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

Result<void> exchange_member(const Issuer& issuer, Client& client, const Member* former,
                             const Member& successor) {
  etcdserverpb::MemberListRequest question;
  question.set_linearizable(true);
  const auto list = client::call<api::MemberListCall>(client, question);
  if (!list) return list.error();
  const auto listed = [&](const Member& member) -> const etcdserverpb::Member* {
    const auto found = std::ranges::find_if(list->members(), [&](const auto& one) {
      return std::ranges::count(one.peerurls(), member.peer_url().text()) > 0;
    });
    return found == list->members().end() ? nullptr : &*found;
  };
  const etcdserverpb::Member* const added = listed(successor);
  const etcdserverpb::Member* const old = former != nullptr ? listed(*former) : nullptr;
  // An earlier run has added it. At the former address, it is the one that has never started.
  if (added != nullptr && (added != old || added->name().empty())) return {};
  if (old != nullptr) {
    if (is_open(former->client_url()))
      return refusal("the member " + former->name +
                     " is running; stop it first if you mean to replace it");
    tell(issuer.is_dry_run, "remove the member " + former->text());
    etcdserverpb::MemberRemoveRequest removal;
    removal.set_id(old->id());
    if (!issuer.is_dry_run) {
      if (Result<void> done = change_members<api::MemberRemoveCall>(client, removal); !done)
        return done;
    }
  }
  tell(issuer.is_dry_run, "add the member " + successor.text());
  etcdserverpb::MemberAddRequest addition;
  addition.add_peerurls(successor.peer_url().text());
  return issuer.is_dry_run ? Result<void>() : change_members<api::MemberAddCall>(client, addition);
}

Result<void> with_next_step(const Issuer& issuer, Result<void> done) {
  if (done && !issuer.is_dry_run)
    tell(false, "Copy each bundle to its machine, and run there: conclave setup install BUNDLE");
  return done;
}

}  // namespace

Result<void> set_up_cluster(const IssuingOptions& options,
                            const std::vector<std::string>& members) {
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Site& site = issuer->site;
  const bool is_new = site.members.empty();
  if (is_new || !members.empty()) {
    const std::size_t count = members.size();
    if (count != 1 && count != 3 && count != 5)
      return invalid(
          "name one, three or five members; an even number survives no more failures than one "
          "less");
    const Result<Site> named = Site::of(members);
    if (!named) return named.error();
    if (!is_new && named->members != site.members) {
      return refusal(issuer->directory.string() +
                     " belongs to a cluster with other members. Use conclave setup member to "
                     "add or replace one, or another --dir for a new cluster");
    }
    site.members = named->members;
  }
  std::vector<Change> changes;
  if (is_new) {
    if (Result<void> made = issuer->ensure_authority(changes); !made) return made;
  }
  Result<void> done = issuer->write_site(std::move(changes));
  for (const Member& member : site.members) {
    if (done) done = issuer->write_bundle(Bundle::Kind::member, member.name);
  }
  return with_next_step(*issuer, done);
}

Result<void> set_up_certificate(const IssuingOptions& options,
                                const std::vector<std::string>& hosts) {
  // The administrator reaches such members through a forwarded port.
  const Member forwarded{"forwarded", "127.0.0.1"};
  std::vector<std::string> names;
  for (const std::string& host : hosts) {
    const std::string wildcard = host.starts_with("*.") ? "*." : "";
    const std::string rest = host.substr(wildcard.size());
    const Result<Member> parsed = Member::parse("member=" + rest);
    // Clients do not match a wildcard that only one label follows.
    const bool is_domain = rest.find('.') != std::string::npos && !is_bindable_host(rest);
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
  std::vector<Change> changes;
  if (Result<void> made = issuer->ensure_authority(changes); !made) return made;
  const Result<KeyPair> shared = issuer->certify(kMemberName, joined(names, ","));
  if (!shared) return shared.error();
  const Result<KeyPair> administrator = issuer->certify(kAdministratorName);
  if (!administrator) return administrator.error();
  changes.emplace_back(WriteFile{directory / "member.key", shared->key, kPrivate});
  changes.emplace_back(WriteFile{directory / "member.pem", shared->certificate});
  add_administrator(changes, Site{.members = {forwarded}}, *administrator, directory);
  return carry_out(changes, issuer->is_dry_run);
}

Result<void> set_up_client(const IssuingOptions& options, const std::string& name,
                           const std::optional<std::vector<Right>>& wanted) {
  if (Result<void> good = check_name(name); !good) return good;
  if (lower_cased(name) == kAdministratorName || lower_cased(name) == kMemberName)
    return invalid("the name " + name + " is reserved");
  Result<std::vector<Right>> rights = wanted.value_or(std::vector<Right>());
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Result<Client> client = issuer->connect_as_administrator(options.connection);
  if (!client) return client.error();
  const auto found = roles_of(*client, name);
  if (!found) return found.error();
  const std::optional<std::vector<std::string>>& roles = *found;
  if (!roles && !wanted)
    return invalid(name + " is new, so say what it will run, such as --for 'lock deploy'");
  if (roles && std::ranges::count(*roles, kAdministratorName) > 0)
    return refusal("the user " + name + " is an administrator; choose another name");
  if (Result<void> on = ensure_authentication(*issuer, *client, options); !on) return on;

  const std::string role = "machine-" + name;
  if (!roles) tell(issuer->is_dry_run, "add the user " + name + " with the role " + role);
  if (roles && !roles->empty()) tell(issuer->is_dry_run, "keep the roles " + joined(*roles, ", "));
  for (const Right& right : *rights) tell(issuer->is_dry_run, "grant " + right.text());
  if (!issuer->is_dry_run) {
    if (Result<void> made = ensure_user_with_role(*client, name, role); !made) return made;
    rights = grant_rights(*client, role, *rights);
    if (!rights) return rights.error();
  }
  return with_next_step(*issuer, issuer->write_bundle(Bundle::Kind::client, name, *rights));
}

Result<void> set_up_administrator(const IssuingOptions& options) {
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  if (const Result<Client> client = issuer->connect_as_administrator(options.connection); !client)
    return client.error();
  return with_next_step(*issuer,
                        issuer->write_bundle(Bundle::Kind::administrator, kAdministratorName,
                                             {{true, true, "health"}}));
}

Result<void> set_up_member(const IssuingOptions& options, const std::string& former_name,
                           const std::string& new_member) {
  const Result<Member> successor = Member::parse(new_member);
  if (!successor) return successor.error();
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  const Site before = issuer->site;
  const Member* const former = before.find(former_name);
  const bool is_repeated =
      former == nullptr && before.has_changed && std::ranges::count(before.members, *successor) > 0;
  const bool is_addition = former_name.empty() && !is_repeated;
  if (before.members.empty())
    return refusal("conclave setup has made no cluster in " + issuer->directory.string());
  if (former_name.empty() && before.find(successor->name) != nullptr) {
    const std::string hint =
        successor->name + " is a member already; to replace it, add --replaces " + successor->name;
    if (!is_repeated) return refusal(hint);
    remark(hint);
  }
  if (former == nullptr && !is_repeated && !is_addition)
    return refusal(issuer->directory.string() + " knows no member " + printable(former_name));
  // A second member would take the majority away until it runs.
  if (before.members.size() == 1)
    return refusal(
        "a cluster of one member cannot be changed; restore its backup in a new cluster instead");
  std::vector<std::string> members;
  members.reserve(before.members.size());
  for (const Member& member : before.members)
    members.push_back((&member == former ? *successor : member).text());
  if (is_addition) members.push_back(successor->text());
  const Result<Site> after = Site::of(members);
  if (!after) return after.error();
  Result<Client> client = issuer->connect_as_administrator(options.connection);
  if (!client) return client.error();
  Result<void> done = exchange_member(*issuer, *client, former, *successor);
  issuer->site = {after->members, before.has_own_authority, /*has_changed=*/true};
  if (done) done = issuer->write_site();
  if (done) done = issuer->write_bundle(Bundle::Kind::member, successor->name);
  if (done && before.endpoints() != after->endpoints()) {
    remark(
        "the other machines do not know the new address; renew their bundles, and install those");
  }
  return with_next_step(*issuer, done);
}

}  // namespace conclave::setup
