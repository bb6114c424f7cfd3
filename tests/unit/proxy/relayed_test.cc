// What a client is told of a call that failed at the store.
#include "conclave/proxy/relayed.h"

#include <string>

#include <gtest/gtest.h>

namespace conclave::proxy {
namespace {

using api::StatusCode;

constexpr const char* kLost = "etcdserver: request timed out, possibly due to connection lost";

void expect(const api::Outcome& outcome, StatusCode code, const std::string& text) {
  ASSERT_FALSE(outcome);
  EXPECT_EQ(outcome.code(), code) << outcome.text();
  EXPECT_EQ(outcome.text(), text);
}

CallStatus status(StatusCode code, std::string text) {
  return {static_cast<int>(code), std::move(text), true};
}

TEST(RelayedTest, TheStoresOwnWordsAreUnchanged) {
  expect(relayed({Errc::refused, ""},
                 status(StatusCode::failed_precondition, "etcdserver: some new refusal")),
         StatusCode::failed_precondition, "etcdserver: some new refusal");
  expect(relayed({Errc::permission_denied, ""},
                 status(StatusCode::unauthenticated, "etcdserver: invalid auth token")),
         StatusCode::unauthenticated, "etcdserver: invalid auth token");
  expect(relayed({Errc::unavailable, ""},
                 status(StatusCode::unknown, "etcdserver: too many requests")),
         StatusCode::unknown, "etcdserver: too many requests");
  const std::string done = "etcdserver: the request was carried out, but its response is too large";
  expect(relayed({Errc::unknown_outcome, ""}, status(StatusCode::out_of_range, done)),
         StatusCode::out_of_range, done);
}

// Clients send a call again by themselves at some codes, and a write must not be repeated.
TEST(RelayedTest, AnUnknownOutcomeHasACodeAtWhichNobodyRepeats) {
  for (const StatusCode code : {StatusCode::cancelled, StatusCode::deadline_exceeded,
                                StatusCode::internal, StatusCode::unavailable}) {
    expect(relayed({Errc::unknown_outcome, ""}, status(code, "Socket closed")),
           StatusCode::unavailable, kLost);
  }
  expect(relayed({Errc::unknown_outcome, ""},
                 status(StatusCode::unavailable, "etcdserver: leader changed")),
         StatusCode::unavailable, "etcdserver: leader changed");
  expect(relayed({Errc::timed_out, ""}, status(StatusCode::deadline_exceeded, "Deadline Exceeded")),
         StatusCode::unavailable, kLost);
}

TEST(RelayedTest, WhatWasNeverSentMayBeSentElsewhere) {
  expect(relayed({Errc::unavailable, ""}, {}), StatusCode::unavailable, "etcdserver: no leader");
  expect(relayed({Errc::unavailable, ""}, {14, "failed to connect to all addresses", false}),
         StatusCode::unavailable, "etcdserver: no leader");
}

TEST(RelayedTest, ATextFindsItsCodeAgain) {
  expect(refusal_with("etcdserver: permission denied"), StatusCode::permission_denied,
         "etcdserver: permission denied");
  expect(refusal_with("127.0.0.1:1: Socket closed"), StatusCode::unavailable, kLost);
}

TEST(RelayedTest, AnyStatusBecomesATextThatClientsCanRead) {
  EXPECT_EQ(status_text({99, "\xff", true}), "rpc error: code = Unknown desc = \xef\xbf\xbd");
}

}  // namespace
}  // namespace conclave::proxy
