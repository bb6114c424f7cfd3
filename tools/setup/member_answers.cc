#include "conclave/setup/member_answers.h"

#include <algorithm>
#include <map>

#include "conclave/base/text/display.h"
#include "conclave/client/api_call.h"

namespace conclave::setup {

bool MemberAnswer::is_behind(const tls::RevocationList& revocations) const {
  return report && !report->is_proxy &&
         !revocations.missing_from(tls::RevocationList(report->entries)).empty();
}

std::string MemberAnswer::fault(const tls::RevocationList& revocations) const {
  if (!has_answered) return member + " does not answer";
  if (!report) return member + " runs etcd, which needs a revocation list in a file";
  if (report->is_proxy)
    return member + " is reached through a proxy, which needs its own --revocation-file";
  return is_behind(revocations) ? member + " lacks a revocation" : "";
}

std::vector<tls::CertificateFacts> MemberAnswer::own_certificates() const {
  std::vector<tls::CertificateFacts> all;
  if (!report) return all;
  for (const std::string& text : report->own_certificates) {
    if (const auto facts = tls::facts_in(text)) all.push_back(*facts);
  }
  return all;
}

Result<std::vector<ListedMember>> list_members(Client& client) {
  etcdserverpb::MemberListRequest question;
  question.set_linearizable(true);
  const auto list = client::call<api::MemberListCall>(client, question);
  if (!list) return list.error();
  std::vector<ListedMember> members;
  for (const etcdserverpb::Member& one : list->members()) {
    members.push_back({one.id(),
                       one.name(),
                       {one.peerurls().begin(), one.peerurls().end()},
                       {one.clienturls().begin(), one.clienturls().end()}});
  }
  return members;
}

Result<std::vector<MemberAnswer>> ask_members(Client& client, const Site& site,
                                              const std::string& except) {
  const Result<std::vector<ListedMember>> listed = list_members(client);
  if (!listed) return listed.error();
  std::map<std::string, std::optional<etcdserverpb::StatusResponse>> statuses;
  std::vector<MemberAnswer> answers;
  // Connecting takes most of a report's time, so a longer dial timeout gives a member more time.
  const auto timeout = std::max(ClientOptions().dial_timeout, client.options().dial_timeout);
  for (const ListedMember& member : *listed) {
    if (!except.empty() && member.name == except) continue;
    MemberAnswer& answer = answers.emplace_back(
        MemberAnswer{printable(member.name.empty() ? joined(member.peer_urls, ",") : member.name)});
    // The workstation may reach a member only through a forwarded port.
    std::vector<std::string> urls = member.client_urls;
    for (const std::string& endpoint : site.endpoints()) urls.push_back(endpoint);
    for (const std::string& url : urls) {
      const auto [place, is_new] = statuses.try_emplace(url);
      std::optional<etcdserverpb::StatusResponse>& status = place->second;
      if (is_new) {
        const auto reply = client::call_at<api::StatusCall>(client, url, {}, {.timeout = timeout});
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

std::string objection_to(const std::string& entry, const std::vector<MemberAnswer>& answers) {
  // A member that enforces the entry already will add it to the store by itself.
  const auto enforces = [&](const MemberAnswer& one) {
    return one.report && std::ranges::count(one.report->entries, entry) > 0;
  };
  if (std::ranges::any_of(answers, enforces)) return "";
  tls::RevocationList added;
  added.add(entry);
  for (const MemberAnswer& answer : answers) {
    for (const tls::CertificateFacts& facts : answer.own_certificates()) {
      if (added.covering(facts).empty()) continue;
      return "that would revoke the certificate with which the member " + answer.member +
             " runs; stop or remove that member first";
    }
  }
  return "";
}

}  // namespace conclave::setup
