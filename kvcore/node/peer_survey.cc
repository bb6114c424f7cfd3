#include "conclave/node/peer_survey.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/node/identity.h"
#include "conclave/replica/membership/cluster_start.h"

namespace conclave::server {
namespace {

// With --initial-cluster-state=new, a silent peer only delays the start, so its timeout is short.
constexpr std::chrono::seconds kSurveyTimeoutForNew{1};
constexpr std::chrono::seconds kSurveyTimeoutForAuto{3};
// The pause between two polls of the peers grows by this much with each poll.
constexpr std::chrono::milliseconds kSurveyPauseStep{20};
constexpr int kSurveyPauseStepsMax = 50;
// At most this many distinct errors from polling the peers are logged.
constexpr std::size_t kSurveyFailuresMax = 32;

// Describes a member without data to its peers. No other event occurs, because the transport
// refuses all links while the member has no identity.
class EmptyMemberEvents final : public transport::Events {
 public:
  explicit EmptyMemberEvents(const replica::EmptyMember& member)
      : description_(encode(ClusterDescription{
            .cluster_id = member.cluster_id,
            .membership = {},
            .standing = replica::Standing{member.founder.id, replica::Phase::empty}})) {}

  std::string description() override { return description_; }

  void received(const transport::Identity&, std::string) override {}
  void reached(transport::MemberId) override {}
  void unreachable(transport::MemberId) override {}
  void gone(transport::MemberId) override {}
  void not_reached(transport::MemberId, std::string) override {}
  void refused(transport::MemberId, transport::LinkRefusal) override {}
  void accepted(transport::MemberId) override {}
  transport::LinkCheck check_peer(const transport::Identity&, transport::MemberId) override {
    return transport::LinkRefusal{"this member has no data yet"};
  }
  std::unique_ptr<transport::SnapshotSink> snapshot_begins(const transport::Identity&) override {
    return nullptr;
  }

 private:
  const std::string description_;
};

class PeerSurvey {
 public:
  explicit PeerSurvey(const NodeOptions& options);

  Result<replica::EmptyStart> run(const transport::Options& links);

 private:
  Result<void> ask();
  void report_failures();
  bool keeps_waiting() const { return !options_.keeps_waiting || options_.keeps_waiting(reason_); }

  const NodeOptions& options_;
  replica::EmptyMember member_;
  std::vector<replica::ListedPeer> peers_;
  std::vector<std::string> urls_;
  std::vector<std::size_t> peer_of_url_;
  std::string reason_;
  std::vector<std::string> failures_;  // of the last round
  std::set<std::string> reported_;
};

PeerSurvey::PeerSurvey(const NodeOptions& options) : options_(options) {
  member_.is_state_auto = options.is_state_auto;
  member_.cluster_id = founded_cluster_id(options);
  for (const replica::Member& founder : initial_members(options)) {
    if (founder.name == options.name) {
      member_.founder = founder;
      continue;
    }
    urls_.append_range(founder.peer_urls);
    peer_of_url_.resize(urls_.size(), peers_.size());
    peers_.push_back({founder});
  }
}

Result<replica::EmptyStart> PeerSurvey::run(const transport::Options& links) {
  using Kind = replica::EmptyStart::Kind;
  EmptyMemberEvents events(member_);
  std::unique_ptr<transport::Links> listening;
  for (int steps = 1;; steps = std::min(steps + 1, kSurveyPauseStepsMax)) {
    if (Result<void> asked = ask(); !asked) return asked.error();
    replica::EmptyStart start = replica::decide_empty_start(member_, peers_);
    if (start.kind == Kind::refuse) return Error{Errc::refused, start.reason};
    if (start.kind != Kind::wait) return start;
    if (listening == nullptr) {
      auto started = transport::Links::start(links, events);
      if (!started) return started.error();
      listening = *std::move(started);
    }
    reason_ = std::move(start.reason);
    // Members that start at the same time miss each other in the first rounds.
    if (steps > kSurveyPauseStepsMax / 4) report_failures();
    for (int step = 0; step < steps; ++step) {
      if (!keeps_waiting()) return Error{Errc::cancelled, "the start was given up"};
      std::this_thread::sleep_for(kSurveyPauseStep);
    }
  }
}

Result<void> PeerSurvey::ask() {
  // In the state `new`, a member founds a cluster if its peers are silent. So keep each peer's last
  // response. Otherwise a restart of the peer that has the data could lead to a second cluster.
  if (options_.is_state_auto) {
    for (replica::ListedPeer& peer : peers_) peer.answer.reset();
  }
  failures_.clear();
  if (peers_.empty()) return {};
  std::set<std::size_t> answered;
  const auto take = [this, &answered](std::size_t url, const Result<std::string>& bytes) {
    replica::ListedPeer& peer = peers_[peer_of_url_[url]];
    Result<ClusterDescription> answer =
        bytes ? decode_description(*bytes) : Result<ClusterDescription>(bytes.error());
    if (answer) {
      peer.answer = *std::move(answer);
      answered.insert(peer_of_url_[url]);
    } else {
      failures_.push_back(peer.founder.name + " gives no answer at " + urls_[url] + ": " +
                          answer.error().message);
    }
    return answered.size() == peers_.size();
  };
  return transport::ask_for_descriptions(
      urls_, options_.peer_tls,
      options_.is_state_auto ? kSurveyTimeoutForAuto : kSurveyTimeoutForNew, take,
      [this] { return keeps_waiting(); });
}

// Logs each distinct failure, since only its text tells a refused certificate from a DNS error.
void PeerSurvey::report_failures() {
  for (const std::string& failure : failures_) {
    if (reported_.size() >= kSurveyFailuresMax || !options_.notice) return;
    if (reported_.insert(failure).second) options_.notice(failure);
  }
}

}  // namespace

Result<replica::EmptyStart> survey_peers(const NodeOptions& options,
                                         const transport::Options& links) {
  return PeerSurvey(options).run(links);
}

std::vector<std::string> outlasting_peers(const replica::Membership& restored, std::uint64_t self,
                                          const tls::Files& files) {
  const replica::Member* const own = restored.find(self);
  if (own == nullptr || restored.dating() == replica::Dating::done) return {};
  std::vector<std::string> urls;
  for (const replica::Member& each : restored.all()) {
    if (each.id != self) urls.append_range(each.peer_urls);
  }
  std::vector<std::string> found;
  const auto take = [&](std::size_t url, const Result<std::string>& bytes) {
    const auto told = decode_description(bytes.value_or(""));
    if (told && outlasts_restore(told->membership, restored, *own)) found.push_back(urls[url]);
    return false;
  };
  // Errors are ignored, because a member that does not respond is usually lost for good.
  (void)transport::ask_for_descriptions(urls, files, std::chrono::seconds(2), take, {});
  return found;
}

}  // namespace conclave::server
