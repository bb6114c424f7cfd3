// Data directories from which parts are missing. Real nodes write the directories; the test plays
// the other members of the damaged one.

#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/node/member_start.h"
#include "conclave/node/restore.h"
#include "conclave/replica/membership/cluster_start.h"
#include "conclave/wal/recovery.h"

#include "tests/support/call_of.h"
#include "tests/support/process.h"

namespace conclave::server {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

void copy_tree(const fs::path& from, const fs::path& to) {
  fs::remove_all(to);
  fs::copy(from, to, fs::copy_options::recursive);
}

std::set<fs::path> files_in(const fs::path& directory) {
  return {fs::recursive_directory_iterator(directory), {}};
}

template <class Response, class Request>
bool carries_out(Node& node, const Request& request) {
  Response response;
  std::promise<bool> done;
  node.submit(test::call_of(request, response),
              [&done](const api::Outcome& outcome) { done.set_value(outcome.has_value()); });
  return done.get_future().get();
}

void put_at(Node& node, const std::string& key) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  EXPECT_TRUE(
      test::wait_until([&] { return carries_out<etcdserverpb::PutResponse>(node, request); }));
}

std::unique_ptr<Node> started(const NodeOptions& options) {
  auto node = Node::start(options, [](const Error& error) { ADD_FAILURE() << error.message; });
  CONCLAVE_CHECK(node, node ? "" : node.error().message);
  return *std::move(node);
}

// Opens the directory. `cluster` is what the other members answer, if any does.
Result<OpenedMember> opened(const NodeOptions& options,
                            const ClusterDescription* cluster = nullptr) {
  Random random(1);
  const auto ask = [cluster](const auto& urls) -> Result<ClusterDescription> {
    if (cluster == nullptr || urls.empty()) return Error{Errc::unavailable, "nobody answers"};
    return *cluster;
  };
  const DataDirectory directory(options.data_dir);
  CONCLAVE_CHECK(directory.make(), "the directory can be made");
  return open_member(options, directory, ask, random);
}

// The member's state once it has applied its whole log.
replica::StateMachine final_state(const OpenedMember& member) {
  const raft::Log& log = member.replica->raft().log();
  std::vector<raft::Entry> entries;
  for (raft::Index i = log.first_index(); i <= log.last_index(); ++i) entries.push_back(log.at(i));
  replica::StateMachine state(*member.store);
  EXPECT_TRUE(state.load());
  EXPECT_TRUE(replica::apply_log(state, entries, log.last_index()));
  return state;
}

// All that the member has promised to keep.
std::string picture_of(const OpenedMember& member) {
  const replica::StateMachine state = final_state(member);
  etcdserverpb::RangeRequest all;
  all.set_key("a");
  all.set_range_end("z");
  const raft::HardState& hard = member.recovered.hard_state;
  return state.store().range(all)->ShortDebugString() + state.membership().encode() + " vote " +
         std::to_string(hard.vote) + " in " + std::to_string(hard.term) + " incarnation " +
         std::to_string(member.identity.data_incarnation);
}

// Gives the identity and the log the form that 0.1.0 writes.
void make_earlier_form(const NodeOptions& options) {
  constexpr std::size_t kIdentityBytes = 25;
  const DataDirectory directory(options.data_dir);
  const std::string identity = directory.read_member()->value_or("").substr(0, kIdentityBytes);
  ASSERT_TRUE(directory.write_member(identity));
  wal::PosixDisk disk;
  const Result<wal::Recovery> old = wal::read_log(disk, directory.log(), std::nullopt);
  ASSERT_TRUE(old);
  fs::remove_all(directory.log());
  const auto fresh =
      wal::Log::open(disk, directory.log(), {.metadata = identity, .applied_index = {}});
  ASSERT_TRUE(fresh && fresh->log->restart_after(old->previous_index, old->previous_term));
  ASSERT_TRUE(fresh->log->append(old->entries, old->hard_state) && fresh->log->close());
}

struct MemberState {
  NodeOptions options;
  bool has_founding_log = true;
  bool has_others = false;  // and its flags name them
  bool was_always_alone = false;
};

class LostPartsTest : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    root_ = std::make_unique<test::TempDir>();
    make_lone_members();
    make_founders();
  }
  static void TearDownTestSuite() { root_.reset(); }

  // The options of a copy of that state's directory.
  NodeOptions copy_of(const std::string& state) {
    NodeOptions options = states_.at(state).options;
    copy_tree(options.data_dir, work_.path() / "data");
    options.data_dir = work_.path() / "data";
    return options;
  }
  fs::path at(const std::string& part) const { return work_.path() / "data" / part; }
  static fs::path snapshot_file() { return root_->path() / "snapshot"; }
  static ClusterDescription cluster_of(const std::string& state) {
    const Result<OpenedMember> member = opened(states_.at(state).options);
    return {member->identity.cluster_id, final_state(*member).membership()};
  }

  enum Part { kMember = 1, kLog = 2, kStore = 4, kAll = 7 };
  enum class Form { present, earlier, log_elsewhere };
  struct Loss {
    int parts = 0;
    bool only_files = false;  // the folders stay, with the files that hold no data
    bool has_flags = false;
  };
  void try_every_loss(const std::string& name, Form form);
  NodeOptions lose(NodeOptions options, Form form, const Loss& loss);
  static void expect_repair_or_refusal(const NodeOptions& options, const MemberState& state,
                                       const ClusterDescription& cluster, const Loss& loss);

  static inline std::map<std::string, MemberState> states_;
  test::TempDir work_;

 private:
  static NodeOptions options_of(const std::string& name) {
    NodeOptions options;
    options.name = name;
    options.data_dir = root_->path() / name;
    options.peer_urls = {"http://127.0.0.1:" + std::to_string(test::free_port())};
    options.listen_peer_urls = options.peer_urls;
    options.initial_cluster = {{name, options.peer_urls}};
    options.heartbeat_interval = std::chrono::milliseconds(30);
    options.election_timeout = std::chrono::milliseconds(300);
    return options;
  }
  // Keeps a copy of a stopped member. With an `older_store`, it is as if the member had been killed
  // before its store had the latest changes.
  static void keep(const std::string& name, MemberState state,
                   const std::string& older_store = "") {
    const fs::path kept = root_->path() / ("kept-" + name);
    copy_tree(state.options.data_dir, kept);
    if (!older_store.empty()) {
      copy_tree(states_.at(older_store).options.data_dir + "/store", kept / "store");
    }
    state.options.data_dir = kept;
    states_[name] = std::move(state);
  }
  static void make_lone_members() {
    const NodeOptions a = options_of("a");
    put_at(*started(a), "first");
    keep("alone", {.options = a, .was_always_alone = true});
    put_at(*started(a), "second");
    keep("killed_after_put", {.options = a, .was_always_alone = true}, "alone");

    NodeOptions b = options_of("b");
    b.joins = true;
    b.initial_cluster.push_back({"a", a.peer_urls});
    etcdserverpb::MemberAddRequest add;
    add.add_peerurls(b.peer_urls.front());
    std::unique_ptr<Node> first = started(a);
    put_at(*first, "third");
    ASSERT_TRUE(carries_out<etcdserverpb::MemberAddResponse>(*first, add));
    first.reset();
    keep("killed_after_member_add", {.options = a}, "alone");
    first = started(a);
    put_at(*started(b), "fourth");
    keep("joined", {.options = b, .has_founding_log = false, .has_others = true});
  }
  static void make_founders() {
    std::vector<NodeOptions> all{options_of("x"), options_of("y"), options_of("z")};
    const std::vector list{all[0].initial_cluster[0], all[1].initial_cluster[0],
                           all[2].initial_cluster[0]};
    std::vector<std::unique_ptr<Node>> nodes;
    for (NodeOptions& each : all) {
      each.initial_cluster = list;
      nodes.push_back(started(each));
    }
    put_at(*nodes[0], "first");
    nodes.clear();
    keep("founder", {.options = all[0], .has_others = true});

    NodeOptions forced = all[0];
    forced.force_new_cluster = true;
    put_at(*started(forced), "forced");
    keep("forced", {.options = all[0]});
    keep("killed_while_forced", {.options = all[0]}, "founder");

    const Result<OpenedMember> source = opened(states_.at("alone").options);
    replica::SnapshotWriter writer(source->replica->state().snapshot_state(1), source->store);
    const fs::path file = snapshot_file();
    std::ofstream out(file, std::ios::binary);
    for (auto piece = writer.next(); piece && *piece; piece = writer.next())
      out << piece->value_or("");
    out.close();
    all[1].data_dir += "-restored";
    ASSERT_TRUE(restore_snapshot(file, all[1]));
    keep("restored", {.options = all[1], .has_founding_log = false, .has_others = true});
  }

  static inline std::unique_ptr<test::TempDir> root_;
};

NodeOptions LostPartsTest::lose(NodeOptions options, Form form, const Loss& loss) {
  copy_tree(options.data_dir, at(""));
  options.data_dir = work_.path() / "data";
  if (form == Form::log_elsewhere) {
    options.wal_dir = work_.path() / "wal";
    fs::remove_all(options.wal_dir);
    fs::rename(at("log"), work_.path() / "moved");
    EXPECT_TRUE(DataDirectory(options.data_dir).place_log(options.wal_dir));
    fs::copy(work_.path() / "moved", at("log"));
    fs::remove_all(work_.path() / "moved");
  }
  const auto remove = [&](Part part, const std::string& whole, const std::string& file) {
    if ((loss.parts & part) == 0) return;
    EXPECT_GT(fs::remove_all(at(loss.only_files ? file : whole)), 0U) << file;
  };
  remove(kMember, "member", "member");
  remove(kLog, "log", "log/" + wal::segment_name(1));
  remove(kStore, "store", "store/data.mdb");
  if (!loss.has_flags) {
    options.initial_cluster.clear();
    options.joins = false;
    options.peer_urls = {"http://localhost:2380"};
  }
  return options;
}

void LostPartsTest::expect_repair_or_refusal(const NodeOptions& options, const MemberState& state,
                                             const ClusterDescription& cluster, const Loss& loss) {
  const std::set<fs::path> before = files_in(options.data_dir);
  const Result<OpenedMember> by_itself = opened(options);
  ASSERT_FALSE(by_itself);
  EXPECT_THAT(by_itself.error().message, HasSubstr(options.data_dir));
  EXPECT_THAT(
      by_itself.error().message,
      testing::AnyOf(HasSubstr("has lost"), HasSubstr("is missing"), HasSubstr("is empty")));
  const std::set<fs::path> after = files_in(options.data_dir);
  EXPECT_TRUE(std::ranges::includes(before, after)) << "a refused start has made a file";
  EXPECT_FALSE(fs::exists(options.data_dir + "/damaged-1"));

  const Result<OpenedMember> helped = opened(options, &cluster);
  const bool knows_itself = (loss.parts & (kMember | kLog)) != (kMember | kLog);
  if (state.has_others && loss.has_flags && knows_itself) {
    ASSERT_TRUE(helped) << helped.error().message;
  }
  if (!helped) return;
  EXPECT_TRUE(helped->replica->raft().voteless());
  EXPECT_EQ(helped->replica->state().applied_index(), 0U);
  EXPECT_TRUE(
      cluster.membership.accepts(helped->identity.member_id, helped->identity.data_incarnation));
  EXPECT_EQ(helped->others.all(), cluster.membership.all());
}

void LostPartsTest::try_every_loss(const std::string& name, Form form) {
  const MemberState& state = states_.at(name);
  NodeOptions original = state.options;
  original.data_dir = work_.path() / "original";
  copy_tree(state.options.data_dir, original.data_dir);
  if (form == Form::earlier) make_earlier_form(original);
  std::string whole;
  ClusterDescription cluster;
  {
    const Result<OpenedMember> member = opened(lose(original, form, {.has_flags = true}));
    ASSERT_TRUE(member) << member.error().message;
    whole = picture_of(*member);
    cluster = {member->identity.cluster_id, final_state(*member).membership()};
  }
  for (int bits = 4; bits < 32; ++bits) {
    const Loss loss{
        .parts = bits >> 2, .only_files = (bits & 2) != 0, .has_flags = (bits & 1) != 0};
    // Nothing tells an empty directory from a new one; the other members know its incarnation.
    if (loss.parts == kAll && !loss.only_files && form != Form::log_elsewhere) continue;
    SCOPED_TRACE(name + ": parts " + std::to_string(loss.parts) +
                 (loss.only_files ? ", files" : "") + (loss.has_flags ? ", with flags" : ""));
    const NodeOptions options = lose(original, form, loss);
    const bool log_has_all =
        form == Form::earlier ? state.was_always_alone && loss.has_flags : state.has_founding_log;
    if ((loss.parts & kLog) != 0 || ((loss.parts & kStore) != 0 && !log_has_all)) {
      expect_repair_or_refusal(options, state, cluster, loss);
      continue;
    }
    const Result<OpenedMember> member = opened(options);
    ASSERT_TRUE(member) << member.error().message;
    EXPECT_EQ(picture_of(*member), whole);
    EXPECT_FALSE(member->repairs);
    EXPECT_TRUE(fs::exists(at("member")));
  }
}

TEST_F(LostPartsTest, EveryLossInEveryState) {
  ASSERT_EQ(states_.size(), 8U);
  for (const auto& [name, state] : states_) try_every_loss(name, Form::present);
}

TEST_F(LostPartsTest, EveryLossInADirectoryOfTheEarlierRelease) {
  for (const char* name :
       {"alone", "killed_after_member_add", "founder", "joined", "forced", "restored"}) {
    try_every_loss(name, Form::earlier);
  }
}

TEST_F(LostPartsTest, EveryLossWithTheLogOnAnotherDisk) {
  for (const char* name : {"alone", "founder"}) try_every_loss(name, Form::log_elsewhere);
}

TEST_F(LostPartsTest, ALogWhoseDiskIsNotMountedIsNotReplaced) {
  const ClusterDescription cluster = cluster_of("founder");
  NodeOptions options =
      lose(states_.at("founder").options, Form::log_elsewhere, {.has_flags = true});
  fs::remove_all(std::exchange(options.wal_dir, ""));
  const Result<OpenedMember> member = opened(options, &cluster);
  ASSERT_FALSE(member);
  EXPECT_THAT(member.error().message, HasSubstr("is its disk mounted?"));
}

TEST_F(LostPartsTest, MembersMayShareADiskForTheirLogs) {
  NodeOptions options;
  options.wal_dir = work_.path() / "wal";
  for (const char* name : {"one", "two"}) {
    options.data_dir = work_.path() / name;
    EXPECT_TRUE(opened(options)) << name;
  }
}

TEST_F(LostPartsTest, AFirstStartThatWasCutShortGoesOn) {
  NodeOptions options = states_.at("founder").options;
  options.data_dir = work_.path() / "data";
  const DataDirectory directory(options.data_dir);
  for (int steps = 0; steps < 5; ++steps) {
    fs::remove_all(options.data_dir);
    ASSERT_TRUE(opened(options));
    // Takes back the steps of the start, from the last on.
    fs::remove(at("member"));
    if (steps < 4) fs::remove_all(at("store"));
    if (steps < 3) {
      const std::string label = directory.read_log_metadata()->value_or("");
      fs::remove_all(at("log"));
      wal::PosixDisk disk;
      ASSERT_TRUE(wal::Log::open(disk, directory.log(), {.metadata = label, .applied_index = {}}));
    }
    if (steps < 2) fs::resize_file(at("log/" + wal::segment_name(1)), 20);
    if (steps < 1) fs::remove(at("log/" + wal::segment_name(1)));
    const Result<OpenedMember> member = opened(options);
    ASSERT_TRUE(member) << steps << ": " << member.error().message;
    EXPECT_FALSE(member->repairs);
    EXPECT_EQ(member->replica->state().membership().all().size(), 3U);
  }
}

TEST_F(LostPartsTest, ARestoreThatWasCutShortIsRefused) {
  const NodeOptions options = copy_of("restored");
  ASSERT_TRUE(DataDirectory(options.data_dir).set(Mark::restoring));
  for (const char* part : {"member", "log", "store"}) {
    fs::remove_all(at(part));
    const Result<OpenedMember> member = opened(options);
    ASSERT_FALSE(member) << part;
    EXPECT_THAT(member.error().message, HasSubstr("restore again"));
  }
}

TEST_F(LostPartsTest, ARestoreTakesANewFileSystemForEmpty) {
  NodeOptions options;
  options.data_dir = work_.path() / "data";
  fs::create_directories(at("lost+found"));
  EXPECT_FALSE(restore_snapshot(work_.path() / "no snapshot", options));
  EXPECT_EQ(files_in(options.data_dir), std::set{at("lost+found")});
  EXPECT_TRUE(restore_snapshot(snapshot_file(), options));
  EXPECT_FALSE(restore_snapshot(snapshot_file(), options)) << "now it is not empty";
  EXPECT_TRUE(opened(options));
}

TEST_F(LostPartsTest, ALogThatIsNotInItsWalDirIsReported) {
  NodeOptions options = copy_of("alone");
  options.listen_peer_urls.clear();
  options.wal_dir = work_.path() / "wal";
  std::string said;
  options.notice = [&said](const std::string& text) { said += text; };
  started(options);
  EXPECT_THAT(std::exchange(said, ""), HasSubstr("--wal-dir is not used"));
  fs::rename(at("log"), options.wal_dir);
  fs::create_directory_symlink(options.wal_dir, at("log"));
  started(options);
  EXPECT_THAT(said, testing::Not(HasSubstr("--wal-dir")));
}

TEST_F(LostPartsTest, ADamagedIdentityIsTakenFromTheLog) {
  const NodeOptions options = copy_of("founder");
  const DataDirectory directory(options.data_dir);
  const std::optional<std::string> identity = *directory.read_member();
  for (const std::uintmax_t size : {0U, 10U}) {
    fs::resize_file(at("member"), size);
    ASSERT_TRUE(opened(options));
    EXPECT_EQ(*directory.read_member(), identity);
  }
  fs::resize_file(at("member"), 0);
  fs::remove_all(at("log"));
  const Result<OpenedMember> member = opened(options);
  ASSERT_FALSE(member);
  EXPECT_THAT(member.error().message, HasSubstr("member is damaged"));
}

TEST_F(LostPartsTest, ASecondStartTakesNothingFromARunningMember) {
  const NodeOptions options = copy_of("founder");
  const DataDirectory directory(options.data_dir);
  const Result<OpenedMember> running = opened(options);
  ASSERT_TRUE(running);
  fs::create_directory(directory.incoming());
  ASSERT_TRUE(directory.mark_alone());
  const std::set<fs::path> before = files_in(options.data_dir);
  const auto second = Node::start(options, [](const Error&) {});
  ASSERT_FALSE(second);
  EXPECT_THAT(second.error().message, HasSubstr("in use by another process"));
  EXPECT_EQ(files_in(options.data_dir), before);
}

TEST_F(LostPartsTest, ARepairGoesOnWithoutItsMark) {
  const ClusterDescription cluster = cluster_of("founder");
  const NodeOptions options = copy_of("founder");
  fs::remove_all(at("log"));
  ASSERT_TRUE(opened(options, &cluster));
  ASSERT_TRUE(fs::remove(at("repairing")));
  const Result<OpenedMember> member = opened(options, &cluster);
  ASSERT_TRUE(member) << member.error().message;
  EXPECT_TRUE(member->replica->raft().voteless());
  EXPECT_TRUE(fs::exists(at("repairing")));
}

TEST_F(LostPartsTest, AForcedMemberIsNotRepairedFromThoseThatItGaveUp) {
  const ClusterDescription former = cluster_of("founder");
  const NodeOptions options = copy_of("forced");
  for (const char* part : {"log", "store"}) fs::remove_all(at(part));
  const Result<OpenedMember> member = opened(options, &former);
  ASSERT_FALSE(member);
  EXPECT_THAT(member.error().message, HasSubstr("given up"));
}

TEST_F(LostPartsTest, ForcingKeepsWhatIsLeft) {
  for (const auto& [state, part] :
       {std::pair("founder", "log"), std::pair("founder", "store"), std::pair("alone", "log"),
        std::pair("killed_after_member_add", "none")}) {
    SCOPED_TRACE(std::string(state) + " without " + part);
    NodeOptions options = copy_of(state);
    fs::remove_all(at(part));
    std::int64_t revision = 0;
    for (const bool is_forced : {true, false}) {
      options.force_new_cluster = is_forced;
      const Result<OpenedMember> member = opened(options);
      ASSERT_TRUE(member) << member.error().message;
      const replica::StateMachine last = final_state(*member);
      EXPECT_EQ(last.membership().all().size(), 1U);
      // Forcing raises the revision by the clock, and the start after it leaves it there.
      if (is_forced) revision = last.store().current_revision();
      EXPECT_GT(revision, replica::kRevisionBump);
      EXPECT_EQ(last.store().current_revision(), revision);
      EXPECT_THAT(picture_of(*member), HasSubstr("first"));
    }
  }
}

TEST_F(LostPartsTest, ARecoveryBeginsAgainIfTheClusterHasRecordedAnEarlierDirectory) {
  ClusterDescription cluster = cluster_of("joined");
  NodeOptions options = copy_of("joined");
  options.is_state_auto = true;
  Identity identity = opened(options)->identity;
  const std::uint64_t recorded = identity.data_incarnation++;
  ASSERT_EQ(cluster.membership.find(identity.member_id)->data_incarnation, recorded);
  const DataDirectory directory(options.data_dir);
  ASSERT_TRUE(directory.write_member(encode(identity)));
  const auto incarnation = [&] { return opened(options, &cluster)->identity.data_incarnation; };
  EXPECT_NE(incarnation(), recorded) << "the member has a vote";

  ASSERT_TRUE(directory.mark_repairing());
  options.is_state_auto = false;
  EXPECT_NE(incarnation(), recorded) << "the state is not auto";
  options.is_state_auto = true;
  ++cluster.cluster_id;
  EXPECT_NE(incarnation(), recorded) << "another cluster answers";
  --cluster.cluster_id;

  EXPECT_EQ(incarnation(), recorded);
  EXPECT_TRUE(opened(options, &cluster)->replica->raft().voteless());
  EXPECT_TRUE(fs::exists(at("damaged-1/store/data.mdb")));
  EXPECT_FALSE(fs::exists(at("damaged-2")));
}

}  // namespace
}  // namespace conclave::server
