#include "conclave/node/node.h"

#include <chrono>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/text/display.h"
#include "conclave/node/core_thread.h"
#include "conclave/node/member_start.h"
#include "conclave/node/peer_survey.h"

namespace conclave::server {

replica::Options replica_options(const NodeOptions& options, const Identity& identity) {
  replica::Options result;
  result.cluster_id = identity.cluster_id;
  result.self.id = identity.member_id;
  result.self.name = options.name;
  result.self.peer_urls = options.peer_urls;
  result.self.client_urls = options.client_urls;
  result.wildcard_client_urls = options.wildcard_client_urls;
  result.self.data_incarnation = identity.data_incarnation;
  result.initial_members = initial_members(options);
  if (result.initial_members.size() == 1) result.initial_members = {result.self};
  result.joins = identity.joined;
  result.initial_auth = options.initial_auth;
  result.microseconds_since_1970 = [] {
    return std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1);
  };
  result.pre_vote = options.pre_vote;
  result.strict_reconfig_check = options.strict_reconfig_check;
  result.max_learners = options.max_learners;
  result.corrupt_check_interval = options.corrupt_check_interval;
  result.initial_corrupt_check = options.initial_corrupt_check;
  result.tick = options.heartbeat_interval;
  result.election_ticks = static_cast<int>(options.election_timeout / options.heartbeat_interval);
  result.request_timeout = std::chrono::seconds(5) + 2 * options.election_timeout;
  result.max_txn_operations = options.max_txn_operations;
  result.max_watch_streams = options.max_watch_streams;
  result.max_watchers_per_stream = options.max_watchers_per_stream;
  result.group_commit_window = std::chrono::milliseconds(1);
  result.max_request_bytes = options.max_request_bytes;
  result.quota_bytes = options.quota_bytes;
  result.retention.age = options.history_retention;
  result.retention.revisions = options.history_revisions;
  result.retention.yields_to_quota = options.history_yields_to_quota;
  result.progress_interval = options.watch_progress_interval;
  result.token_time_to_live = options.token_time_to_live;
  result.signed_tokens = options.signed_tokens;
  return result;
}

namespace {

// The other members may still be starting, so retry. With --initial-cluster-state=auto, there is no
// time limit.
Result<ClusterDescription> ask_with_retries(const NodeOptions& options,
                                            const std::vector<std::string>& urls) {
  constexpr int kElectionTimeouts = 10;
  const Instant end = BootClock::now() + kElectionTimeouts * options.election_timeout;
  for (;;) {
    Result<ClusterDescription> cluster = ask_others(options, urls);
    if (cluster || cluster.error().code != Errc::unavailable) return cluster;
    if (!options.is_state_auto && BootClock::now() >= end) return cluster;
    const char* reason = options.is_state_auto
                             ? "this member has to get its data from the others, and no member "
                               "that has data answers"
                             : "";
    if (options.keeps_waiting && !options.keeps_waiting(reason)) {
      return Error{Errc::cancelled, "the start was given up"};
    }
    std::this_thread::sleep_for(options.heartbeat_interval);
  }
}

// A start cleans up the directory before it locks the store and the log. The cleanup could delete a
// snapshot that another process is receiving there. So check the locks first.
Result<void> check_not_in_use(const DataDirectory& directory) {
  for (const std::string& part : {directory.store(), directory.log()}) {
    const auto lock = wal::PosixDisk().lock_directory(part);
    if (!lock && lock.error().code == Errc::unavailable) return lock.error();
  }
  return {};
}

// A restore puts the log in the data directory, and so does a first start without --wal-dir.
void note_unused_wal_dir(const NodeOptions& options, const DataDirectory& directory) {
  std::error_code error;
  if (options.wal_dir.empty() || std::filesystem::is_symlink(directory.log(), error)) return;
  if (!options.notice) return;
  options.notice("--wal-dir is not used, since the log is in " + directory.log() +
                 " already: stop the member, move that folder, and leave a link in its place");
}

transport::Options link_options(const NodeOptions& options, const Identity& identity,
                                std::uint64_t lineage) {
  constexpr std::uint64_t kOverheadBytes = 4 << 20;
  transport::Options result;
  result.self = {identity.cluster_id, identity.member_id, identity.data_incarnation, lineage};
  result.listen_urls = options.listen_peer_urls;
  result.tls = options.peer_tls;
  // Members removed by --force-new-cluster must be told so, even if their certificates are revoked.
  result.tls.refuses_in_calls = identity.given_up != 0 || lineage != 0;
  // Do not use this member's own limit: an entry may come from a member with a higher limit.
  result.packet_bytes_max = kHighestRequestLimitBytes + kOverheadBytes;
  return result;
}

}  // namespace

Result<std::unique_ptr<Node>> Node::start(NodeOptions options, OnFailure on_failure) {
  if (Result<void> readable = check_member_texts(options); !readable) return readable.error();
  DataDirectory directory(options.data_dir);
  if (Result<void> made = directory.make(); !made) return made.error();
  if (Result<void> unused = check_not_in_use(directory); !unused) return unused.error();
  Random random(random_seed());
  const auto ask = [&](const auto& urls) { return ask_with_retries(options, urls); };
  SurveyPeers survey;
  if (!options.listen_peer_urls.empty()) {
    survey = [&options] { return survey_peers(options, link_options(options, {}, 0)); };
  }
  Result<OpenedMember> found = open_member(options, directory, ask, random, survey);
  if (!found) return found.error();
  note_unused_wal_dir(options, directory);
  const Identity identity = found->identity;
  const replica::Membership& members = found->replica->state().membership();
  if (const auto urls = outlasting_peers(members, identity.member_id, options.peer_tls);
      !urls.empty()) {
    return Error{Errc::refused, "this member was restored, but a former cluster still serves at " +
                                    conclave::joined(urls, ", ") + "; stop or restore it first"};
  }
  const std::uint64_t lineage = (members.empty() ? found->others : members).lineage();
  const bool has_others = members.all().size() != 1;
  const bool listens =
      !options.listen_peer_urls.empty() && (!options.listens_only_for_others || has_others);

  CoreThread::Parts parts{.replica = std::move(found->replica),
                          .store = std::move(found->store),
                          .disk = std::move(found->disk),
                          .log = std::move(found->recovered.log),
                          .tick = options.heartbeat_interval,
                          .queue_length_max = options.max_waiting_requests,
                          .directory = directory,
                          .repairs = found->repairs,
                          .notice = options.notice,
                          .news = options.news,
                          .passwords = {options.bcrypt_cost, options.signed_tokens},
                          .role_hooks = options.role_hooks};
  auto core = std::make_unique<CoreThread>(std::move(parts), std::move(on_failure));
  if (listens) {
    const Result<void> connected =
        core->connect(link_options(options, identity, lineage), found->others);
    if (!connected) return connected.error();
  } else if (!options.listen_peer_urls.empty()) {
    core->connect_later(link_options(options, identity, lineage));
  }
  return std::unique_ptr<Node>(std::move(core));
}

}  // namespace conclave::server
