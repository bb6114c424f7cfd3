#include "conclave/replica/accounts/passwords.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/base64.h"

namespace conclave::replica {

using api::Refusal;

namespace {

constexpr std::size_t kPasswordBytesMax = 72;  // bcrypt takes no more into account

}  // namespace

std::optional<std::string> decode_password_hash(const std::string& text) {
  constexpr std::size_t kBcryptBytes = 60;
  std::optional<std::string> hash = from_base64(text);
  if (!hash || hash->empty()) return hash;
  const bool is_printable =
      std::ranges::all_of(*hash, [](char each) { return each > ' ' && each <= '~'; });
  if (!is_printable || hash->size() != kBcryptBytes || !hash->starts_with("$2")) {
    return std::nullopt;
  }
  return hash;
}

void Passwords::check(RequestId id, const api::AuthenticateCall& call, Instant now) {
  const auth::Accounts& accounts = core_.state.accounts();
  const api::Reply<std::string> hash = accounts.password_hash(call.request->name());
  if (!hash) return core_.answer(id, hash.error());
  if (hash->empty()) return core_.answer(id, Refusal::authentication_failed);
  // etcd 3.4 stores longer passwords, and every etcd compares only their beginning.
  std::string password = call.request->password().substr(0, kPasswordBytesMax);
  Proposal proposal;
  Caller& caller = *proposal.mutable_login()->mutable_caller();
  caller.set_user(call.request->name());
  caller.set_revision(accounts.revision());
  const Instant deadline = now + core_.options.request_timeout;
  const auto begun =
      begin({id, call.response, std::move(proposal), deadline}, std::move(password), *hash);
  if (!begun) core_.answer(id, begun);
}

api::Reply<void> Passwords::hash(RequestId id, google::protobuf::Message* response,
                                 std::string password, Proposal proposal, Instant now) {
  if (password.size() > kPasswordBytesMax) return Refusal::password_too_long;
  const Instant deadline = now + core_.options.request_timeout;
  return begin({id, response, std::move(proposal), deadline}, std::move(password), "");
}

// Logins under one name, which anybody can send, must not take the places of all other users.
bool Passwords::has_room_for(const std::string& user) const {
  if (under_way_.size() < kUnderWayMax) return true;
  std::size_t own = 0;
  for (const auto& [number, call] : under_way_) {
    if (call.proposal.login().caller().user() == user && ++own >= kPlacesOfEach) return false;
  }
  return true;
}

api::Reply<void> Passwords::begin(UnderWay call, std::string password, std::string hash) {
  const Caller& caller = call.proposal.login().caller();
  if (!has_room_for(caller.user())) return Refusal::too_many_requests;
  const std::uint64_t number = next_number_++;
  core_.output.password_jobs.push_back({number,
                                        std::move(password),
                                        std::move(hash),
                                        {caller.user(), caller.revision()},
                                        call.deadline});
  under_way_.emplace(number, std::move(call));
  return {};
}

void Passwords::done(std::uint64_t number, std::optional<std::string> text, Instant now) {
  auto found = under_way_.extract(number);
  if (found.empty()) return;
  UnderWay& call = found.mapped();
  const auto finished = finish(call, std::move(text), now);
  if (!finished) core_.answer(call.id, finished);
}

api::Reply<void> Passwords::finish(UnderWay& call, std::optional<std::string> text, Instant now) {
  Proposal& proposal = call.proposal;
  if (proposal.has_login()) {
    if (!text) return Refusal::authentication_failed;
    if (core_.options.signed_tokens != nullptr) {
      // A signed token needs no log entry, since no other member has to know of it.
      auto& response = static_cast<etcdserverpb::AuthenticateResponse&>(*call.response);
      core_.fill_current_header(response.mutable_header());
      response.set_token(*std::move(text));
      core_.answer(call.id, {});
      return {};
    }
    proposal.mutable_login()->set_token(*std::move(text));
  } else if (!text) {
    return Refusal::invalid_auth_management;
  } else if (proposal.has_user_add()) {
    proposal.mutable_user_add()->set_hashedpassword(*std::move(text));
  } else {
    proposal.mutable_user_change_password()->set_hashedpassword(*std::move(text));
  }
  return proposals_.propose(call.id, call.response, proposal, now);
}

bool Passwords::give_up(const google::protobuf::Message* response) {
  for (auto call = under_way_.begin(); call != under_way_.end(); ++call) {
    if (call->second.response != response) continue;
    core_.answer(call->second.id, Refusal::stopped);
    under_way_.erase(call);
    return true;
  }
  return false;
}

void Passwords::expire(Instant now) {
  std::erase_if(under_way_, [&](const auto& each) {
    if (each.second.deadline > now) return false;
    core_.answer(each.second.id, Refusal::timeout);
    return true;
  });
}

void Passwords::abandon(Refusal refusal) {
  for (const auto& [number, call] : std::exchange(under_way_, {})) core_.answer(call.id, refusal);
}

}  // namespace conclave::replica
