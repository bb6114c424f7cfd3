#include "conclave/setup/revoking.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "conclave/base/os/file.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/issuer.h"
#include "conclave/setup/member_responses.h"

namespace conclave::setup {
namespace {

constexpr char kCrlFile[] = "revoked.crl";
constexpr auto kSpreadingTime = std::chrono::seconds(10);

Result<void> write_crl(Issuer& issuer) {
  std::vector<std::string> revoked;
  for (const IssuedCertificate& one : issuer.record) {
    if (!issuer.revocations.covering(one.facts).empty()) revoked.push_back(one.text);
  }
  const auto former = read_file_if_present(issuer.directory / kCrlFile);
  if (!former) return former.error();
  const Result<std::string> list = crl_of(issuer.authority, revoked, former->value_or(""));
  if (!list) return refusal(issuer.directory.string() + ": " + list.error().message);
  return issuer.write({WriteFile{issuer.directory / kCrlFile, *list}});
}

// Returns an error if some members confirm and the rest are unreachable. That is normal under
// Kubernetes, where a forwarded port reaches only one member. Otherwise returns nullopt.
std::optional<Error> partial_confirmation(const std::vector<MemberResponse>& responses,
                                          const tls::RevocationList& revocations) {
  std::vector<std::string> confirming;
  std::vector<std::string> silent;
  for (const MemberResponse& response : responses) {
    if (response.has_answered && !response.fault(revocations).empty()) return std::nullopt;
    (response.has_answered ? confirming : silent).push_back(response.member);
  }
  if (confirming.empty()) return std::nullopt;
  return refusal(
      formatted("the cluster has stored the revocations, and they are confirmed by {}, but this "
                "machine cannot reach {}; to check such a member, forward the port to it, and run "
                "conclave setup revoke without a name",
                joined(confirming, ", "), joined(silent, ", ")));
}

// `except` is a member whose own certificates are revoked, and which therefore cannot confirm.
Result<void> verify_members(Issuer& issuer, Client& client, const std::string& except) {
  if (issuer.withdrawn_count > 0)
    return refusal("a revocation was withdrawn; the warning above says why");
  if (issuer.is_dry_run || issuer.revocations.entries().empty()) return issuer.finish({}, "");
  // Always write the CRL, so that it exists if the site later goes back to etcd, which needs it.
  Result<void> listed = write_crl(issuer);
  const auto is_behind = [&](const MemberResponse& one) {
    return one.is_behind(issuer.revocations);
  };
  const auto end = std::chrono::steady_clock::now() + kSpreadingTime;
  Result<std::vector<MemberResponse>> responses = ask_members(client, issuer.site, except);
  while (responses && std::ranges::any_of(*responses, is_behind) &&
         std::chrono::steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    responses = ask_members(client, issuer.site, except);
  }
  if (!responses) return responses.error();
  std::vector<std::string> faults;
  for (const MemberResponse& response : *responses) {
    if (std::string fault = response.fault(issuer.revocations); !fault.empty())
      faults.push_back(std::move(fault));
  }
  if (faults.empty()) {
    if (!listed && !issuer.authority.key.empty())
      remark(formatted("warning: {} is not written: {}", kCrlFile, listed.error().message));
    tell(false, "Every member refuses the revoked certificates.");
    return issuer.finish({}, "");
  }
  if (issuer.is_site_from_endpoints()) {
    if (const std::optional<Error> partial = partial_confirmation(*responses, issuer.revocations))
      return *partial;
  }
  std::string cure = "To check again, run conclave setup revoke without a name";
  if (std::ranges::any_of(*responses, &MemberResponse::is_without_revocations)) {
    if (!listed) return listed;
    cure = "Upgrade such a member, or name a copy of " + (issuer.directory / kCrlFile).string() +
           " in its --client-crl-file and --peer-crl-file and restart it. That file lacks the "
           "certificates of which the directory has no copy. Also copy the file revocations beside "
           "the --trusted-ca-file of each adapter and console";
  }
  return refusal(
      formatted("not every member confirms the revocations: {}. {}", joined(faults, "; "), cure));
}

Result<void> take_permissions(Issuer& issuer, Client& client, const std::string& name) {
  const auto granted = roles_of(client, name);
  if (!granted) return granted.error();
  if (*granted) {
    issuer.announce("delete the user " + name);
    etcdserverpb::AuthUserDeleteRequest user;
    user.set_name(name);
    if (!issuer.is_dry_run) {
      if (const auto done = client::call<api::UserDeleteCall>(client, user); !done)
        return done.error();
    }
  }
  const auto roles = client::call<api::RoleListCall>(client, {});
  if (!roles) return roles.error();
  etcdserverpb::AuthRoleDeleteRequest role;
  role.set_role(role_of_host(name));
  if (std::ranges::count(roles->roles(), role.role()) == 0) return {};
  issuer.announce("delete the role " + role.role());
  if (issuer.is_dry_run) return {};
  const auto done = client::call<api::RoleDeleteCall>(client, role);
  return done ? Result<void>() : done.error();
}

// Returns the addresses at which `name` has been a member. `listed_host`, the current member's
// address, is included only if a former member with this name had it too.
std::vector<std::string> former_hosts(const Issuer& issuer, const std::string& name,
                                      const std::string& listed_host) {
  std::set<std::string> hosts;
  for (const IssuedCertificate& one : issuer.record) {
    if (one.machine == name) hosts.insert(one.facts.hosts.begin(), one.facts.hosts.end());
  }
  hosts.erase(listed_host);
  for (const Member& former : issuer.site.former_members) {
    if (former.name == name) hosts.insert(normalized_host(former.host));
  }
  return {hosts.begin(), hosts.end()};
}

// Removes the current member's certificates from `record`, so that they stay valid: the one in use,
// and the one in its latest bundle. If the member has not reported its certificate, all
// certificates for its address are removed, unless a former member had that address.
void spare_member(std::vector<IssuedCertificate>& record, const Issuer& issuer,
                  const Member& member, bool is_host_reused,
                  const std::vector<MemberResponse>& responses) {
  std::set<std::string> serials;
  bool spares_host = !is_host_reused;
  for (const MemberResponse& response : responses) {
    for (const auto& facts : response.own_certificates()) serials.insert(facts.serial);
    if (response.member == member.name && response.report) spares_host = false;
  }
  for (const Bundle& bundle : issuer.bundles) {
    const auto facts = tls::facts_in(bundle.own.certificate);
    if (facts && bundle.name == member.name && bundle.host() == member.host)
      serials.insert(facts->serial);
  }
  std::erase_if(record, [&](const IssuedCertificate& one) {
    return serials.contains(one.facts.serial) ||
           (spares_host && std::ranges::count(one.facts.hosts, normalized_host(member.host)) > 0);
  });
}

bool is_users_authority(const Issuer& issuer) {
  // `setup certificate` stores no site file, so only the CA's name shows whether `setup` made it.
  const Result<std::string> signer = signing_certificate(issuer.authority);
  const auto facts = tls::facts_in(signer ? *signer : "");
  return !issuer.site.has_own_authority && !(facts && facts->name == kAuthorityName);
}

// Chooses the revocations, and writes them to the CA's directory. `client` is null if the cluster
// is unreachable.
Result<void> record_revocation(Issuer& issuer, Client* client, RevocationRequest request,
                               bool is_forced) {
  const std::string& name = request.machine;
  const Member* const listed = issuer.site.find(name);
  const std::string listed_host = listed != nullptr ? normalized_host(listed->host) : "";
  const std::string address = request.hosts.empty() ? "" : request.hosts.front();
  request.hosts = former_hosts(issuer, name, listed_host);
  request.is_users_authority = is_users_authority(issuer);
  const auto has_host = [&](const auto& host) {
    return std::ranges::count(request.hosts, host) > 0;
  };
  if (!address.empty() && address != listed_host && !has_host(address)) {
    const std::string doubt =
        formatted("the CA's directory knows no certificate of {} for {}", name, address);
    // Release 0.5 did not record certificates, and a renewal hides the gap from has_record_gaps.
    const auto is_renewed = [&](const Member& member) {
      return std::ranges::count_if(issuer.record, [&](const IssuedCertificate& one) {
               return one.machine == member.name &&
                      std::ranges::count(one.facts.hosts, normalized_host(member.host)) > 0;
             }) > 1;
    };
    const bool may_be_unrecorded =
        issuer.has_record_gaps || request.is_users_authority ||
        (request.hosts.empty() && std::ranges::any_of(issuer.site.members, is_renewed));
    if (!is_forced && !may_be_unrecorded &&
        issuer.revocations.covering({.hosts = {address}}).empty()) {
      return refusal(
          "nothing is revoked, because " + doubt +
          "; if the CA has issued one, add --force, and otherwise leave the address out");
    }
    remark("warning: " + doubt + ", so check that the address is right");
    request.hosts.push_back(address);
  }
  const bool spares = listed != nullptr && (has_host(address) || is_open(listed->client_url()));
  request.spares_listed_member = spares;
  if (listed != nullptr && !spares) {
    if (!is_forced && address.empty() &&
        std::ranges::count(issuer.site.former_members, name, &Member::name) > 0) {
      return refusal(
          formatted("nothing is revoked, because {} is the name of a former member and of a listed "
                    "one; write {}={} for the former member, or add --force to revoke both",
                    name, name, request.hosts.back()));
    }
    if (!is_forced && client == nullptr) {
      return refusal("nothing is revoked, because the cluster does not answer, and its member " +
                     name + " may be running; if that member is lost, add --force");
    }
    if (!has_host(listed_host)) request.hosts.push_back(listed_host);
  }
  Result<std::vector<MemberResponse>> responses = std::vector<MemberResponse>();
  if (client != nullptr) responses = ask_members(*client, issuer.site);
  if (!responses) return responses.error();
  if (client != nullptr && name != kAdministratorName) {
    const auto roles = roles_of(*client, name);
    if (!roles) return roles.error();
    request.has_user = roles->has_value();
  }
  std::vector<IssuedCertificate> record = issuer.record;
  if (spares) spare_member(record, issuer, *listed, has_host(listed_host), *responses);
  const bool is_known = request.has_user || !request.hosts.empty() || name == kAdministratorName ||
                        std::ranges::count(record, name, &IssuedCertificate::machine) > 0;
  // A restore onto new hosts does not change the member list. So only the certificates show that
  // another host has had this name and address.
  const bool has_earlier_key = std::ranges::any_of(record, [&](const IssuedCertificate& one) {
    return one.machine == name && !one.facts.hosts.empty() &&
           issuer.revocations.covering(one.facts).empty();
  });
  if (spares && address == listed_host && !has_host(address)) {
    if (!has_earlier_key) {
      return refusal(
          "nothing is revoked, because " + name +
          " is a running member, and no earlier certificate of it is valid. If its "
          "present key has leaked, run conclave setup cluster, install the new bundle, "
          "and repeat this command. To check the earlier revocations, leave the name out");
    }
    request.hosts.push_back(address);
  }
  if (spares && !is_known) {
    return refusal("nothing is revoked, because " + name +
                   " is a running member. For a former member that is not recorded, write " + name +
                   "=ADDRESS. Otherwise stop it, or run conclave setup remove " + name);
  }
  if (!is_known && !is_forced && !revokes_name(issuer.revocations, name)) {
    return refusal("no certificate, user or member with the name " + name +
                   " is known; if the name is right, add --force");
  }
  const auto plan = plan_revocation(request, issuer.site, record, issuer.revocations);
  if (!plan) return plan.error();
  for (const std::string& entry : plan->revocations.missing_from(issuer.revocations)) {
    if (const std::string objection = objection_to(entry, *responses); !objection.empty())
      return refusal(objection);
  }
  for (const std::string& line : plan->remarks) remark(line);
  for (const IssuedCertificate& one : issuer.record) {
    if (one.machine == name && plan->revocations.covering(one.facts).empty())
      remark(formatted("stays valid: certificate {} for {}", one.facts.serial,
                       joined(one.facts.hosts, ", ")));
  }
  if (spares) {
    remark("the present member " + name +
           " keeps its certificate; to revoke that too, first run conclave setup remove " + name);
    if (request.hosts.empty())
      remark("warning: no former member " + name + " is recorded; if there was one, write " + name +
             "=ADDRESS");
    if (request.has_user)
      remark("the client " + name + " is revoked too; make a new one with conclave setup client");
  }
  issuer.revocations = plan->revocations;
  return issuer.write_revocations();
}

// Revoking the administrator also revokes our own certificate, so connect() renews it. If this
// host's clock is far ahead, the members reject the new certificate as not yet valid. The
// revocation is then withdrawn, so that the administrator is not locked out.
Result<Client> reconnect_as_administrator(Issuer& issuer, const tls::RevocationList& earlier) {
  Result<Client> client = issuer.connect();
  if (client) return client;
  Result<void> done = issuer.withdraw_revocations(issuer.revocations.missing_from(earlier));
  issuer.is_only_if_needed = false;
  if (done) done = issuer.write_key_pair(kAdministratorName, kAdministratorName, {});
  if (!done) return done.error();
  return Error{client.error().code,
               "nothing is revoked, because the administrator's new certificate does not work; "
               "check this machine's clock, and repeat this command: " +
                   client.error().message};
}

Result<RevocationRequest> request_for(const std::string& machine) {
  RevocationRequest request{.machine = machine, .now = std::time(nullptr)};
  if (machine.contains('=')) {
    const Result<Member> member = Member::parse(machine);
    if (!member) return member.error();
    request.machine = member->name;
    request.hosts = {normalized_host(member->host)};
  }
  if (Result<void> good = check_name(request.machine); !good) return good.error();
  if (request.machine == kMemberName)
    return invalid("all members have the common name " + request.machine +
                   "; name one member, or replace the CA");
  return request;
}

void remark_on_next_steps(const Issuer& issuer, const std::string& name, bool has_successor) {
  if (issuer.site.find(name) != nullptr && !has_successor)
    remark(name + " is still listed as a member; replace it, remove it, or renew its bundle");
  const auto is_administrators = [&](const Bundle& one) {
    return one.kind == Bundle::Kind::administrator;
  };
  if (std::ranges::none_of(issuer.bundles, is_administrators)) return;
  remark(name == kAdministratorName
             ? "the machine that takes the backups needs a new bundle from conclave setup admin"
             : "if " + name +
                   " had the administrator's bundle, also run conclave setup revoke root");
}

}  // namespace

Result<void> revoke_host(const IssuingOptions& options, const std::string& machine,
                         bool is_forced) {
  const Result<RevocationRequest> request = request_for(machine);
  if (!request) return request.error();
  const std::string& name = request->machine;
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Result<Client> client = issuer->connect_and_reconcile();
  if (!client && (issuer->site.members.empty() || issuer->authority.certificate.empty()))
    return client.error();
  // An invalid revocation that an earlier command left behind must not make this command fail.
  issuer->withdrawn_count = 0;
  const tls::RevocationList earlier = issuer->revocations;
  const bool is_skipped = options.is_only_if_needed && revokes_name(earlier, name);
  Result<void> done;
  if (!is_skipped)
    done = record_revocation(*issuer, client ? &*client : nullptr, *request, is_forced);
  if (done) done = issuer->update_member_bundles();
  if (!done) return done;
  if (is_skipped && has_unrevoked_certificate(name, issuer->record, earlier)) {
    remark("warning: " + name +
           " has got a certificate since its revocation, and that certificate stays valid; to "
           "revoke it too, run this command without --if-needed");
  }
  if (client && name == kAdministratorName && !is_skipped && !issuer->is_dry_run) {
    client = reconnect_as_administrator(*issuer, earlier);
    if (!client) return client.error();
  }
  if (!client) {
    return Error{client.error().code,
                 formatted("the revocation is only in {} so far, so repeat this command: {}",
                           issuer->directory.string(), client.error().message)};
  }
  // Keep the permissions if a newer certificate uses them, as with --if-needed. Otherwise remove
  // them, even if the cluster rejects the revocation.
  const bool keeps_permissions = has_unrevoked_login(name, issuer->record, issuer->revocations);
  const bool has_successor = has_unrevoked_certificate(name, issuer->record, issuer->revocations);
  Result<void> shared = issuer->share_revocations(*client);
  if (name != kAdministratorName && !keeps_permissions)
    done = take_permissions(*issuer, *client, name);
  if (!shared) return shared;
  if (!done) return done;
  if (!is_skipped || !has_successor) remark_on_next_steps(*issuer, name, has_successor);
  return verify_members(*issuer, *client, has_successor ? "" : name);
}

Result<void> confirm_revocations(const IssuingOptions& options) {
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Result<Client> client = issuer->connect_and_reconcile();
  if (!client) return client.error();
  return verify_members(*issuer, *client, "");
}

Result<void> check_revocation_holds(Issuer& issuer, Client& client, const std::string& name,
                                    bool must_hold) {
  if (!revokes_name(issuer.revocations, name)) return {};
  const Result<std::vector<MemberResponse>> responses = ask_members(client, issuer.site);
  if (!responses) return responses.error();
  const auto unaware = std::ranges::find_if(*responses, &MemberResponse::is_without_revocations);
  if (must_hold && unaware != responses->end()) {
    if (Result<void> written = write_crl(issuer); !written) return written;
    return refusal(formatted(
        "the revoked keys of {} would get these permissions too, because {}. Choose another name, "
        "or "
        "upgrade the members. If they have loaded {}, and that list has every certificate of {}, "
        "add --crl-installed",
        name, unaware->fault(issuer.revocations), (issuer.directory / kCrlFile).string(), name));
  }
  for (const MemberResponse& response : *responses) {
    if (const std::string fault = response.fault(issuer.revocations); !fault.empty())
      remark(std::string("warning: a revoked key of ")
                 .append(name)
                 .append(" may work again, because ")
                 .append(fault)
                 .append("; to check again, run conclave setup revoke without a name"));
  }
  return {};
}

}  // namespace conclave::setup
