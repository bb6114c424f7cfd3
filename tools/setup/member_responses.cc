#include "conclave/setup/member_responses.h"

#include <algorithm>
#include <map>

#include "conclave/base/text/display.h"
#include "conclave/client/api_call.h"

namespace conclave::setup {

bool MemberResponse::is_behind(const tls::RevocationList& revocations) const {
  return report && !report->is_proxy &&
         !revocations.missing_from(tls::RevocationList(report->entries)).empty();
}

std::string MemberResponse::fault(const tls::RevocationList& revocations) const {
  if (!has_answered) return member + " does not answer";
  if (!report) return member + " runs etcd, which needs a revocation list in a file";
  if (report->is_proxy)
    return member + " is reached through a proxy, which needs its own --revocation-file";
  return is_behind(revocations) ? member + " lacks a revocation" : "";
}

std::vector<tls::CertificateFacts> MemberResponse::own_certificates() const {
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

Result<std::vector<MemberResponse>> ask_members(Client& client, const Site& site,
                                                const std::string& except) {
  const Result<std::vector<ListedMember>> listed = list_members(client);
  if (!listed) return listed.error();
  std::map<std::string, std::optional<etcdserverpb::StatusResponse>> statuses;
  std::vector<MemberResponse> responses;
  // Use the dial timeout for the whole request, because connecting takes most of the time.
  const auto timeout = std::max(ClientOptions().dial_timeout, client.options().dial_timeout);
  for (const ListedMember& member : *listed) {
    if (!except.empty() && member.name == except) continue;
    MemberResponse& response = responses.emplace_back(MemberResponse{
        printable(member.name.empty() ? joined(member.peer_urls, ",") : member.name)});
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
      response.has_answered = true;
      response.report = api::revocation_report_of(*status);
      break;
    }
  }
  return responses;
}

std::string objection_to(const std::string& entry, const std::vector<MemberResponse>& responses) {
  // A member that already enforces the revocation will add it to the store by itself.
  const auto enforces = [&](const MemberResponse& one) {
    return one.report && std::ranges::count(one.report->entries, entry) > 0;
  };
  if (std::ranges::any_of(responses, enforces)) return "";
  tls::RevocationList added;
  added.add(entry);
  for (const MemberResponse& response : responses) {
    for (const tls::CertificateFacts& facts : response.own_certificates()) {
      if (added.covering(facts).empty()) continue;
      return "that would revoke the certificate with which the member " + response.member +
             " runs; stop or remove that member first";
    }
  }
  return "";
}

}  // namespace conclave::setup
