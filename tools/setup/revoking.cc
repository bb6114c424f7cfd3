#include "conclave/setup/revoking.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "conclave/api/revocation_report.h"
#include "conclave/base/os/file.h"
#include "conclave/base/text/address_spelling.h"
#include "conclave/base/text/display.h"
#include "conclave/client/api_call.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/setup/diagnosis.h"
#include "conclave/setup/issuer.h"

namespace conclave::setup {
namespace {

constexpr char kCrlFile[] = "revoked.crl";
constexpr auto kReportTimeout = std::chrono::seconds(2);
constexpr auto kSpreadingTime = std::chrono::seconds(10);

struct MemberAnswer {
  std::string member{};  // for messages
  bool has_answered = false;
  std::optional<api::RevocationReport> report{};

  bool is_without_revocations() const { return has_answered && !report; }
  bool is_behind(const tls::RevocationList& revocations) const {
    return report && !report->is_proxy &&
           !revocations.missing_from(tls::RevocationList(report->entries)).empty();
  }
  // Why the member may accept a revoked certificate; empty if it refuses them all.
  std::string fault(const tls::RevocationList& revocations) const {
    if (!has_answered) return member + " does not answer";
    if (!report)
      return member + " runs etcd or Conclave 0.5, which needs a revocation list in a file";
    if (report->is_proxy)
      return member + " is reached through a proxy, which needs its own --revocation-file";
    return is_behind(revocations) ? member + " lacks a revocation" : "";
  }
};

Result<std::vector<MemberAnswer>> ask_members(const Issuer& issuer, Client& client,
                                              const std::string& except) {
  const Result<std::vector<ListedMember>> listed = list_members(client);
  if (!listed) return listed.error();
  std::map<std::string, std::optional<etcdserverpb::StatusResponse>> statuses;
  std::vector<MemberAnswer> answers;
  for (const ListedMember& member : *listed) {
    if (!except.empty() && member.name == except) continue;
    MemberAnswer& answer = answers.emplace_back(
        MemberAnswer{printable(member.name.empty() ? joined(member.peer_urls, ",") : member.name)});
    // The workstation may reach a member only through a forwarded port.
    std::vector<std::string> urls = member.client_urls;
    for (const std::string& endpoint : issuer.site.endpoints()) urls.push_back(endpoint);
    for (const std::string& url : urls) {
      const auto [place, is_new] = statuses.try_emplace(url);
      std::optional<etcdserverpb::StatusResponse>& status = place->second;
      if (is_new) {
        const auto reply =
            client::call_at<api::StatusCall>(client, url, {}, {.timeout = kReportTimeout});
        if (reply) status = *reply;
      }
      if (!status || status->header().member_id() != member.id) continue;
      answer.has_answered = true;
      answer.report = api::revocation_report_of(*status);
      break;
    }
  }
  return answers;
}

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

// `except` is a member whose own certificates are revoked, and which therefore cannot confirm.
Result<void> verify_members(Issuer& issuer, Client& client, const std::string& except) {
  if (issuer.is_dry_run || issuer.revocations.entries().empty()) return issuer.finish({}, "");
  const auto is_behind = [&](const MemberAnswer& one) { return one.is_behind(issuer.revocations); };
  const auto end = std::chrono::steady_clock::now() + kSpreadingTime;
  Result<std::vector<MemberAnswer>> answers = ask_members(issuer, client, except);
  while (answers && std::ranges::any_of(*answers, is_behind) &&
         std::chrono::steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    answers = ask_members(issuer, client, except);
  }
  if (!answers) return answers.error();
  std::vector<std::string> faults;
  for (const MemberAnswer& answer : *answers) {
    if (std::string fault = answer.fault(issuer.revocations); !fault.empty())
      faults.push_back(std::move(fault));
  }
  if (faults.empty()) {
    tell(false, "Every member refuses the revoked certificates.");
    return issuer.finish({}, "");
  }
  std::string cure = "To check again, run conclave setup revoke without a name";
  if (std::ranges::any_of(*answers, &MemberAnswer::is_without_revocations)) {
    if (Result<void> written = write_crl(issuer); !written) return written;
    cure = "Upgrade such a member, or name a copy of " + (issuer.directory / kCrlFile).string() +
           " in its --client-crl-file and --peer-crl-file and restart it. That file lacks the "
           "certificates of which the directory has no copy";
  }
  return refusal("not every member confirms the revocations: " + joined(faults, "; ") + ". " +
                 cure);
}

Result<void> take_rights(Issuer& issuer, Client& client, const std::string& name) {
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
  role.set_role(role_of_machine(name));
  if (std::ranges::count(roles->roles(), role.role()) == 0) return {};
  issuer.announce("delete the role " + role.role());
  if (issuer.is_dry_run) return {};
  const auto done = client::call<api::RoleDeleteCall>(client, role);
  return done ? Result<void>() : done.error();
}

// The hosts at which this machine is or was a member.
std::vector<std::string> member_hosts(const Issuer& issuer, const std::string& name) {
  std::vector<std::string> hosts;
  for (const std::vector<Member>* members : {&issuer.site.members, &issuer.site.former_members}) {
    for (const Member& member : *members) {
      if (member.name == name) hosts.push_back(normalized_host(member.host));
    }
  }
  for (const IssuedCertificate& one : issuer.record) {
    if (one.machine == name)
      hosts.insert(hosts.end(), one.facts.hosts.begin(), one.facts.hosts.end());
  }
  std::ranges::sort(hosts);
  hosts.erase(std::ranges::unique(hosts).begin(), hosts.end());
  return hosts;
}

Result<void> check_members_keep_theirs(const Issuer& issuer, Client& client,
                                       const tls::RevocationList& planned) {
  const Result<std::vector<MemberAnswer>> answers = ask_members(issuer, client, "");
  if (!answers) return answers.error();
  for (const MemberAnswer& answer : *answers) {
    if (!answer.report) continue;
    for (const std::string& certificate : answer.report->own_certificates) {
      const std::optional<tls::CertificateFacts> facts = tls::facts_in(certificate);
      if (!facts || planned.covering(*facts).empty() ||
          !issuer.revocations.covering(*facts).empty())
        continue;
      return refusal("that would revoke the certificate with which the member " + answer.member +
                     " runs; stop or remove that member first");
    }
  }
  return {};
}

// Decides on the entries, and writes them into the directory. `client` is null if the cluster does
// not answer.
Result<void> record_revocation(Issuer& issuer, Client* client, RevocationRequest request,
                               bool is_forced) {
  const std::string& name = request.machine;
  const Member* const member = issuer.site.find(name);
  if (member != nullptr && is_open(member->client_url())) {
    return refusal("nothing is revoked, because " + name +
                   " is a running member; stop it, or run conclave setup remove " + name);
  }
  if (client != nullptr && name != kAdministratorName) {
    const auto roles = roles_of(*client, name);
    if (!roles) return roles.error();
    request.has_user = roles->has_value();
  }
  for (const std::string& host : member_hosts(issuer, name)) {
    if (std::ranges::count(request.hosts, host) == 0) request.hosts.push_back(host);
  }
  const bool is_known = request.has_user || !request.hosts.empty() || name == kAdministratorName ||
                        revokes_name(issuer.revocations, name) ||
                        std::ranges::count(issuer.record, name, &IssuedCertificate::machine) > 0;
  if (!is_known && !is_forced) {
    return refusal("no certificate, user or member with the name " + name +
                   " is known; if the name is right, add --force");
  }
  const Result<RevocationPlan> plan =
      plan_revocation(request, issuer.site, issuer.record, issuer.revocations);
  if (!plan) return plan.error();
  if (client != nullptr) {
    if (Result<void> good = check_members_keep_theirs(issuer, *client, plan->revocations); !good)
      return good;
  }
  for (const std::string& line : plan->remarks) remark(line);
  issuer.revocations = plan->revocations;
  return issuer.write_revocations();
}

// A member refuses an entry that would do harm, such as one from a wrong clock. In a bundle, that
// entry would be enforced without such a check.
void withdraw_refused_entries(Issuer& issuer, Client& client, const tls::RevocationList& earlier) {
  issuer.revocations = earlier;
  Result<void> done = issuer.write_revocations();
  // The entries that the cluster has taken come back here.
  if (done) static_cast<void>(issuer.learn_revocations(client));
  if (done) done = issuer.update_member_bundles();
  if (!done) remark("warning: " + done.error().message);
}

Result<RevocationRequest> request_for(const std::string& machine) {
  RevocationRequest request{.machine = machine, .now = std::time(nullptr)};
  if (machine.find('=') != std::string::npos) {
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

void remark_on_next_steps(const Issuer& issuer, const std::string& name) {
  if (issuer.site.find(name) != nullptr)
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

Result<void> revoke_machine(const IssuingOptions& options, const std::string& machine,
                            bool is_forced) {
  const Result<RevocationRequest> request = request_for(machine);
  if (!request) return request.error();
  const std::string& name = request->machine;
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Result<Client> client = issuer->connect_and_reconcile();
  if (!client && (issuer->site.members.empty() || issuer->authority.certificate.empty()))
    return client.error();
  const tls::RevocationList earlier = issuer->revocations;
  Result<void> done;
  if (!options.is_only_if_needed || !revokes_name(issuer->revocations, name))
    done = record_revocation(*issuer, client ? &*client : nullptr, *request, is_forced);
  if (done) done = issuer->update_member_bundles();
  if (!done) return done;
  // The workstation's own certificate is among the administrator's, and connect() renews it.
  if (client && name == kAdministratorName && !issuer->is_dry_run) client = issuer->connect();
  if (!client) {
    return Error{client.error().code,
                 "the revocation is only in " + issuer->directory.string() +
                     " so far, so repeat this command: " + client.error().message};
  }
  // The rights go even if the cluster does not take the revocation. With --if-needed, they may be
  // a successor's, and then stay.
  const Result<void> shared = issuer->share_revocations(*client);
  const bool has_successor = has_unrevoked_certificate(name, issuer->record, issuer->revocations);
  if (name != kAdministratorName && !has_successor) done = take_rights(*issuer, *client, name);
  if (!shared) {
    if (shared.error().code == Errc::refused) withdraw_refused_entries(*issuer, *client, earlier);
    return shared;
  }
  if (!done) return done;
  if (!has_successor || name == kAdministratorName) remark_on_next_steps(*issuer, name);
  return verify_members(*issuer, *client, has_successor ? "" : name);
}

Result<void> confirm_revocations(const IssuingOptions& options) {
  Result<Issuer> issuer = Issuer::open(options);
  if (!issuer) return issuer.error();
  Result<Client> client = issuer->connect_and_reconcile();
  if (!client) return client.error();
  return verify_members(*issuer, *client, "");
}

void warn_of_unenforced_revocation(const Issuer& issuer, Client& client, const std::string& name) {
  if (!revokes_name(issuer.revocations, name)) return;
  const Result<std::vector<MemberAnswer>> answers = ask_members(issuer, client, "");
  if (!answers)
    return remark("warning: the revocation of " + name +
                  " cannot be checked: " + answers.error().message);
  for (const MemberAnswer& answer : *answers) {
    if (const std::string fault = answer.fault(issuer.revocations); !fault.empty())
      remark(std::string("warning: a revoked key of ")
                 .append(name)
                 .append(" may work again, because ")
                 .append(fault));
  }
}

}  // namespace conclave::setup
