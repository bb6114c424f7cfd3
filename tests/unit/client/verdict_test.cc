#include "conclave/client/core/verdict.h"

#include <utility>

#include <gtest/gtest.h>

#include "conclave/api/errors.h"
#include "conclave/base/retry.h"

namespace conclave::client {
namespace {

using api::Refusal;

Verdict verdict_on(Refusal refusal) {
  const api::RefusalText text = api::text_of(refusal);
  return judge({static_cast<int>(text.code), std::string(text.text), true});
}

TEST(RetryAdvice, CallsOnlyThatSafeWhichHasSurelyWrittenNothing) {
  using enum Errc;
  for (int number = 1; number <= static_cast<int>(corrupt); ++number) {
    const auto code = static_cast<Errc>(number);
    const RetryAdvice advice = retry_advice({code, ""});
    EXPECT_EQ(advice == RetryAdvice::try_again, code == unavailable || code == would_block);
    EXPECT_EQ(advice == RetryAdvice::may_have_written,
              code == unknown_outcome || code == timed_out);
  }
}

TEST(Verdict, GivesEachRefusalThatCallersActOnItsReason) {
  const std::pair<Refusal, ErrorReason> expected[] = {
      {Refusal::no_space, ErrorReason::store_full},
      {Refusal::future_revision, ErrorReason::future_revision},
      {Refusal::lease_exists, ErrorReason::lease_exists},
      {Refusal::too_many_operations, ErrorReason::too_many_operations},
      {Refusal::permission_denied, ErrorReason::missing_right},
      {Refusal::user_name_empty, ErrorReason::login_required},
      {Refusal::authentication_failed, ErrorReason::login_refused},
      {Refusal::no_password_user, ErrorReason::login_refused},
      {Refusal::invalid_auth_token, ErrorReason::token_invalid},
      {Refusal::old_auth_revision, ErrorReason::token_outdated},
      {Refusal::authentication_not_enabled, ErrorReason::authentication_off},
      {Refusal::root_role_missing, ErrorReason::root_role_missing},
      {Refusal::unhealthy, ErrorReason::cluster_unhealthy},
      {Refusal::not_enough_started, ErrorReason::quorum_at_risk},
      {Refusal::learner_not_ready, ErrorReason::learner_behind},
      {Refusal::bad_transferee, ErrorReason::not_a_voter},
      {Refusal::empty_key, ErrorReason::none}};
  for (const auto& [refusal, reason] : expected) {
    EXPECT_EQ(verdict_on(refusal).error("").reason, reason) << api::text_of(refusal).text;
    EXPECT_EQ(judge_text(api::status_text(refusal)).reason, reason) << api::text_of(refusal).text;
  }
}

TEST(Verdict, AnErrorWithAReasonComparesAsCodeAndMessage) {
  const Error error = verdict_on(Refusal::no_space).error("full");
  EXPECT_EQ(error, (Error{Errc::resource_exhausted, "full"}));
}

TEST(Verdict, KnowsWhatTheServerSays) {
  EXPECT_EQ(verdict_on(Refusal::compacted).code, Errc::compacted);
  EXPECT_EQ(verdict_on(Refusal::no_space).code, Errc::resource_exhausted);
  EXPECT_EQ(verdict_on(Refusal::lease_not_found).code, Errc::not_found);
  EXPECT_EQ(verdict_on(Refusal::lease_exists).code, Errc::refused);
  EXPECT_EQ(verdict_on(Refusal::empty_key).code, Errc::invalid_argument);
  EXPECT_EQ(verdict_on(Refusal::duplicate_key).code, Errc::invalid_argument);
  EXPECT_EQ(verdict_on(Refusal::request_too_large).code, Errc::invalid_argument);
  EXPECT_EQ(verdict_on(Refusal::corrupt).code, Errc::corrupt);
  EXPECT_EQ(verdict_on(Refusal::corrupt).fate, Fate::refused);
  EXPECT_EQ(verdict_on(Refusal::too_many_requests).fate, Fate::not_carried_out);
  EXPECT_EQ(verdict_on(Refusal::too_many_requests).code, Errc::unavailable) << "it passes";
  EXPECT_EQ(verdict_on(Refusal::no_leader).fate, Fate::not_carried_out);
  EXPECT_EQ(verdict_on(Refusal::not_enough_started).fate, Fate::refused);
  EXPECT_EQ(verdict_on(Refusal::timeout).fate, Fate::unknown);
  EXPECT_EQ(verdict_on(Refusal::leader_transfer_timeout).fate, Fate::unknown);
  EXPECT_EQ(verdict_on(Refusal::leader_changed).fate, Fate::unknown);
  EXPECT_EQ(verdict_on(Refusal::done_but_response_too_large).fate, Fate::unknown);
  EXPECT_EQ(verdict_on(Refusal::stopped).fate, Fate::unknown);
}

// Checks the rule in the comment above the table of refusals (api/errors.cc).
TEST(Verdict, WhatMayHaveBeenCarriedOutIsNotSentAgainByOtherClientsEither) {
  using enum api::StatusCode;
  int open_outcomes = 0;
  for (int i = 0; i <= static_cast<int>(Refusal::done_but_response_too_large); ++i) {
    const auto refusal = static_cast<Refusal>(i);
    const api::RefusalText said = api::text_of(refusal);
    if (verdict_on(refusal).fate != Fate::unknown) continue;
    // A watch writes nothing, and moving a leader twice does no harm.
    if (refusal == Refusal::watch_canceled || refusal == Refusal::leader_transfer_timeout) continue;
    ++open_outcomes;
    for (const api::StatusCode repeated :
         {cancelled, unknown, deadline_exceeded, resource_exhausted, aborted, internal}) {
      EXPECT_NE(said.code, repeated) << said.text;
    }
    for (const char* repeated :
         {"there is no address available", "there is no connection available",
          "rpc not supported for learner", "invalid auth token", "revision of auth store is old",
          "user name is empty"}) {
      EXPECT_EQ(said.text.find(repeated), std::string_view::npos) << said.text;
    }
  }
  EXPECT_GE(open_outcomes, 4) << "timeout, leader_changed, stopped, done_but_response_too_large";
}

TEST(Verdict, NotSentIsNotCarriedOutWhateverTheCode) {
  EXPECT_EQ(judge({14, "failed to connect", false}).fate, Fate::not_carried_out);
  EXPECT_EQ(judge({4, "Deadline Exceeded", false}).fate, Fate::not_carried_out);
  EXPECT_EQ(judge({4, "Deadline Exceeded", false}).code, Errc::timed_out);
  EXPECT_EQ(judge({4, "Deadline Exceeded", true}).fate, Fate::unknown);
}

TEST(Verdict, ARequestThatTheStoreCannotReadIsNoOutage) {
  for (const char* text :
       {"the request cannot be decoded: it is malformed",
        "the request cannot be decoded: it is nested more than 100 levels deep",
        "grpc: error unmarshalling request: string field contains invalid UTF-8"}) {
    EXPECT_EQ(judge({13, text, true}).fate, Fate::refused);
    EXPECT_EQ(judge({13, text, true}).code, Errc::invalid_argument);
  }
}

TEST(Verdict, InnerErrorsUnderTheCodeUnknown) {
  EXPECT_EQ(judge({2, "etcdserver: requested lease not found"}).code, Errc::not_found);
  EXPECT_EQ(judge({2, "etcdserver: something new"}).fate, Fate::refused);
  EXPECT_EQ(judge({2, "something new"}).fate, Fate::unknown);
}

TEST(Verdict, BareTextOfAWatch) {
  const Verdict denied =
      judge_text("rpc error: code = PermissionDenied desc = etcdserver: permission denied");
  EXPECT_EQ(denied.code, Errc::permission_denied);
  EXPECT_EQ(judge_text(api::kWatchEmptyRange).code, Errc::invalid_argument);
  EXPECT_EQ(judge_text("etcdserver: mvcc: required revision has been compacted").code,
            Errc::compacted);
}

}  // namespace
}  // namespace conclave::client
