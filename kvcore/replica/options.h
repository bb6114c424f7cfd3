#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "conclave/auth/signed_tokens.h"
#include "conclave/base/clock.h"
#include "conclave/base/level.h"
#include "conclave/replica/membership/membership.h"
#include "conclave/replica/reads/read_walks.h"
#include "conclave/replica/storage/auto_compactor.h"
#include "conclave/watch/streams.h"

namespace conclave::replica {

// The settings of one member. The driver makes them from its flags.
struct Options {
  std::uint64_t cluster_id = 0;
  Member self;
  // Those of self.client_urls in which "localhost" stands for a wildcard address.
  std::vector<std::string> wildcard_client_urls;
  // The members of a new cluster, this one among them; empty: this member alone. Ignored once the
  // store knows a membership.
  std::vector<Member> initial_members;
  // This member joins an existing cluster: it has no state until a leader sends it one.
  bool joins = false;
  // This member's data was damaged and has been moved aside. The member does not vote until it has
  // caught up with the others; see recovery.h.
  bool repairs = false;
  bool initial_auth = false;  // a new cluster begins with the user root, and with authentication on
  std::function<std::int64_t()> microseconds_since_1970 = [] { return 0; };
  Level level = kOwnLevel;        // lower only in tests, to play a member before its upgrade
  std::uint64_t incarnation = 0;  // of this run of the process; drawn by the driver
  bool pre_vote = true;
  // Refuse changes of the membership that would leave too few working members for a quorum.
  bool strict_reconfig_check = true;
  // A member counts as working once it was reachable for this long without a break (etcd's value).
  Duration steady_contact{std::chrono::seconds(5)};
  std::size_t max_learners = 1;
  // How often the leader compares the data of all members; zero: never. A difference raises an
  // alarm.
  Duration corrupt_check_interval{};
  // A member with data compares them with those of the others before it serves.
  bool initial_corrupt_check = false;
  Duration tick{std::chrono::milliseconds(100)};
  int election_ticks = 10;
  int heartbeat_ticks = 1;
  Duration request_timeout{std::chrono::seconds(7)};
  Duration group_commit_window{};  // see writes/group_commit.h; zero: no write waits
  std::size_t max_txn_operations = 128;
  std::uint64_t max_request_bytes = 1572864;
  std::uint64_t quota_bytes = std::uint64_t{2} << 30;
  std::uint64_t max_waiting_calls = 100000;
  // Bounds the entries that are not committed, and what waits for the store. The log in memory may
  // take twice as much.
  std::uint64_t max_uncommitted_bytes = 64 << 20;
  // How much of the log the member keeps for lagging followers after the store has persisted it.
  std::uint64_t kept_log_bytes = 32 << 20;
  std::uint64_t kept_log_entries = 20000;
  // How much of the committed entries one process() applies: a few milliseconds.
  mvcc::WalkBudget apply_slice{.work = 32'768, .bytes = 4 << 20};
  mvcc::HeldEventsMax held_events_max;
  ReadWalks::Limits walks;
  std::size_t max_watch_streams = watch::Limits().streams_max;
  std::size_t max_watchers_per_stream = watch::Limits().watchers_per_stream_max;
  HistoryRetention retention;
  Duration token_time_to_live{std::chrono::minutes(5)};  // while it is not used
  // If set, clients get these tokens, and no others.
  std::shared_ptr<const auth::SignedTokens> signed_tokens;
  Duration progress_interval{std::chrono::minutes(10)};  // of watches that ask for it
  // A batch goes to the store as soon as one of these limits is reached. Each batch costs a sync,
  // and a large one delays the syncs of the log. After a crash, the entries that no batch contained
  // are applied again from the log.
  Duration batch_age{std::chrono::milliseconds(250)};
  std::uint64_t batch_entries = 10000;
  std::uint64_t batch_bytes = 16 << 20;

  Duration election_timeout() const { return tick * election_ticks; }
};

}  // namespace conclave::replica
