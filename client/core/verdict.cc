#include "conclave/client/core/verdict.h"

#include <optional>

#include "conclave/api/errors.h"

namespace conclave::client {

namespace {

struct KnownText {
  std::string_view text;
  Verdict verdict;
};

// Suffixes of etcd's error messages. Not every release adds the "etcdserver:" prefix.
constexpr KnownText kKnownTexts[] = {
    // The server answers these before it proposes anything.
    {"too many requests", {Fate::not_carried_out, Errc::unavailable}},
    {"etcdserver: no leader", {Fate::not_carried_out, Errc::unavailable}},
    {"raft proposal dropped", {Fate::not_carried_out, Errc::unavailable}},
    {"rpc not supported for learner", {Fate::not_carried_out, Errc::unavailable}},
    // The server answers these to proposals that may still commit.
    {"leader changed", {Fate::unknown, Errc::unavailable}},
    {"server stopped", {Fate::unknown, Errc::unavailable}},
    {"etcdserver: stopped", {Fate::unknown, Errc::unavailable}},
    {"context canceled", {Fate::unknown, Errc::unavailable}},
    {"request cancelled", {Fate::unknown, Errc::unavailable}},
    {"context deadline exceeded", {Fate::unknown, Errc::timed_out}},
    {"was carried out, but its response is too large", {Fate::unknown, Errc::resource_exhausted}},
    // These concern the user.
    {"invalid auth token",
     {Fate::token_rejected, Errc::permission_denied, ErrorReason::token_invalid}},
    {"revision of auth store is old",
     {Fate::token_rejected, Errc::permission_denied, ErrorReason::token_outdated}},
    {"revision in header is old",
     {Fate::token_rejected, Errc::permission_denied, ErrorReason::token_outdated}},
    {"user name is empty",
     {Fate::token_rejected, Errc::permission_denied, ErrorReason::login_required}},
    {"permission denied", {Fate::refused, Errc::permission_denied, ErrorReason::missing_right}},
    {"authentication failed, invalid user ID or password",
     {Fate::refused, Errc::permission_denied, ErrorReason::login_refused}},
    {"password was given for no password user",
     {Fate::refused, Errc::permission_denied, ErrorReason::login_refused}},
    {"authentication is not enabled",
     {Fate::refused, Errc::refused, ErrorReason::authentication_off}},
    {"does not have root role", {Fate::refused, Errc::refused, ErrorReason::root_role_missing}},
    // These concern the request, or the state of the store.
    {"required revision has been compacted", {Fate::refused, Errc::compacted}},
    {"required revision is a future revision",
     {Fate::refused, Errc::refused, ErrorReason::future_revision}},
    {"database space exceeded", {Fate::refused, Errc::resource_exhausted, ErrorReason::store_full}},
    {"requested lease not found", {Fate::refused, Errc::not_found}},
    {"lease already exists", {Fate::refused, Errc::refused, ErrorReason::lease_exists}},
    {"too large lease TTL", {Fate::refused, Errc::invalid_argument}},
    {"key not found", {Fate::refused, Errc::not_found}},
    {"member not found", {Fate::refused, Errc::not_found}},
    {"too many operations in txn request",
     {Fate::refused, Errc::invalid_argument, ErrorReason::too_many_operations}},
    {"request is too large", {Fate::refused, Errc::invalid_argument}},
    // As for a password that is not UTF-8.
    {"request: string field contains invalid UTF-8", {Fate::refused, Errc::invalid_argument}},
    {"unhealthy cluster", {Fate::refused, Errc::unavailable, ErrorReason::cluster_unhealthy}},
    {"not enough started members", {Fate::refused, Errc::refused, ErrorReason::quorum_at_risk}},
    {"in sync with leader", {Fate::refused, Errc::refused, ErrorReason::learner_behind}},
    {"bad leader transferee", {Fate::refused, Errc::refused, ErrorReason::not_a_voter}},
    {"corrupt cluster", {Fate::refused, Errc::corrupt}},
    {"watcher range is empty", {Fate::refused, Errc::invalid_argument}},
};

std::optional<Verdict> judge_known(std::string_view text) {
  // This text has several endings, like ", possibly due to connection lost".
  if (text.starts_with("etcdserver: request timed out")) {
    return Verdict{Fate::unknown, Errc::timed_out};
  }
  if (text.starts_with("the request cannot be decoded: ")) {
    return Verdict{Fate::refused, Errc::invalid_argument};
  }
  // gRPC itself answers this to a message above the server's limit, before any handler runs.
  if (text.contains("received message larger than max") ||
      text.contains("Received message larger than max")) {
    return Verdict{Fate::refused, Errc::invalid_argument};
  }
  for (const KnownText& known : kKnownTexts) {
    if (text.ends_with(known.text)) return known.verdict;
  }
  return std::nullopt;
}

bool is_etcd_text(std::string_view text) {
  return text.starts_with("etcdserver: ") || text.starts_with("auth: ") ||
         text.starts_with("mvcc: ") || text.starts_with("bcrypt: ") || text.starts_with("lease ") ||
         text.starts_with("election: ");
}

Verdict judge_code(const CallStatus& status) {
  using enum api::StatusCode;
  switch (static_cast<api::StatusCode>(status.code)) {
    case ok:
      return {Fate::succeeded, Errc::unavailable};
    case invalid_argument:
      return {Fate::refused, Errc::invalid_argument};
    case not_found:
      return {Fate::refused, Errc::not_found};
    case permission_denied:
    case unauthenticated:
      return {Fate::refused, Errc::permission_denied};
    case resource_exhausted:
      return {Fate::refused, Errc::resource_exhausted};
    case already_exists:
    case failed_precondition:
    case out_of_range:
    case unimplemented:
      return {Fate::refused, Errc::refused};
    case deadline_exceeded:
      return {Fate::unknown, Errc::timed_out};
    case unknown:
      // etcd uses this code for internal errors. It proves a refusal only if the message is etcd's.
      if (is_etcd_text(status.message)) return {Fate::refused, Errc::refused};
      break;
    case cancelled:
    case aborted:
    case internal:
    case unavailable:
    case data_loss:
      break;
  }
  return {Fate::unknown, Errc::unavailable};
}

}  // namespace

Verdict judge(const CallStatus& status) {
  if (status.code == 0) return {};
  if (status.sent) {
    if (const std::optional<Verdict> known = judge_known(status.message)) return *known;
  }
  const Verdict verdict = judge_code(status);
  if (!status.sent && verdict.fate == Fate::unknown) return {Fate::not_carried_out, verdict.code};
  return verdict;
}

// Any status from a server shows that it is reachable. The client can produce these three locally.
bool is_answer(const CallStatus& status) {
  using enum api::StatusCode;
  const auto code = static_cast<api::StatusCode>(status.code);
  return code != unavailable && code != deadline_exceeded && code != cancelled;
}

bool is_member_unfit(const CallStatus& status) {
  const std::string& text = status.message;
  return text.ends_with("etcdserver: no leader") || text.ends_with("raft proposal dropped") ||
         text.ends_with("rpc not supported for learner") || text.ends_with("unhealthy cluster");
}

Verdict judge_text(std::string_view text) {
  return judge_known(text).value_or(Verdict{Fate::refused, Errc::refused});
}

}  // namespace conclave::client
