#include "conclave/replica/storage/histories.h"

#include <algorithm>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/text/format.h"

namespace conclave::replica {
namespace {

// Hashes only the start of a proposal, which is unique. All releases must compute the same digest.
std::uint32_t digest_of_payload(std::string_view payload) {
  constexpr std::size_t kNameBytesMax = 96;
  return payload.empty() ? 0 : crc32c(payload.substr(0, kNameBytesMax)) | 1;
}

// Every leader's first entry is empty, so use the last non-empty entry's digest. 0 means unknown.
std::uint32_t digest_at(const Core& core, raft::LogPosition position) {
  const raft::Log& log = core.raft.log();
  if (!log.matches(position)) return 0;
  for (raft::Index index = position.index; index >= log.first_index(); --index) {
    if (const std::uint32_t digest = digest_of_payload(log.at(index).payload)) return digest;
  }
  return core.compacted_index == log.compacted().index ? core.compacted_digest : 0;
}

bool contradicts(const Core& core, raft::LogPosition at, std::uint32_t digest, bool is_committed) {
  const raft::Node& node = core.raft;
  const raft::Log& log = node.log();
  const raft::Index near = std::clamp(at.index, log.compacted().index, log.committed());
  const raft::Term term = log.term_at(near).value_or(0);
  const bool is_crossed = at.term > term ? at.index <= near : at.term < term && at.index >= near;
  const std::uint32_t own = digest_at(core, at);
  return (own != 0 && digest != 0 && own != digest) ||
         (node.role() == raft::Role::leader && at.term == node.term() &&
          at.index > log.last_index()) ||
         (is_committed && at.index != 0 && is_crossed);
}

bool contradicts(const Core& core, const raft::Message& append, std::uint32_t log_digest) {
  const auto differs = [&](const raft::Entry& entry) {
    return contradicts(core, {entry.term, entry.index}, digest_of_payload(entry.payload),
                       entry.index <= append.commit);
  };
  return contradicts(core, {append.log_term, append.log_index}, log_digest,
                     append.log_index <= append.commit) ||
         std::ranges::any_of(append.entries, differs);
}

// The snapshot's sender has dropped the entries that could differ, so compare recent keys instead.
bool lacks_last_changes(const StateMachine& state, const StateMachine& arrived) {
  constexpr std::int64_t kRevisions = 32;
  const mvcc::Store& own = state.store();
  const mvcc::Store& other = arrived.store();
  const std::int64_t last = own.current_revision();
  if (other.current_revision() < last) return arrived.applied_index() >= state.applied_index();
  const std::int64_t first = std::max({last - kRevisions, own.compact_revision(), std::int64_t{1}});
  for (std::int64_t revision = first; revision <= last; ++revision) {
    const auto page = own.events_from(revision, 1, 1);
    if (!page || page->revisions.empty() || page->revisions[0]->events.empty()) continue;
    etcdserverpb::RangeRequest request;
    request.set_key(page->revisions[0]->events[0].kv().key());
    const auto ours = own.range(request);
    request.set_revision(std::max(last, other.compact_revision()));
    const auto theirs = other.range(request);
    if (!ours || !theirs) continue;
    // Compare only revisions. A value may differ by a memory fault, which the snapshot repairs.
    const std::int64_t our = ours->kvs().empty() ? 0 : ours->kvs(0).mod_revision();
    const std::int64_t their = theirs->kvs().empty() ? 0 : theirs->kvs(0).mod_revision();
    if (our != their && (request.revision() == last || (their != 0 && their <= last))) return true;
  }
  return false;
}

Landmark landmark_of(const StateMachine& state) {
  Landmark landmark;
  landmark.set_index(state.applied_index());
  landmark.set_term(state.applied_term());
  landmark.set_revision(state.store().current_revision());
  return landmark;
}

}  // namespace

void compact_log(Core& core, raft::Index index) {
  core.compacted_digest = digest_at(core, {core.raft.log().term_at(index).value_or(0), index});
  core.compacted_index = index;
  core.raft.compact(index);
}

void Histories::stamp(raft::Message& message) const {
  if (message.term != 0 && message.term < core_.raft.term()) return;  // a sync has delayed it
  Landmark own = landmark_of(core_.state);
  own.set_digest(digest_at(core_, {own.term(), own.index()}));
  own.set_log_digest(digest_at(core_, {message.log_term, message.log_index}));
  if (const auto kept = kept_.find(message.to); kept != kept_.end()) own.set_kept(kept->second);
  own.set_is_halted(core_.raft.is_halted());
  // Without this flag, a 0.11 Raft leader would not raise the revision of a restored cluster.
  own.set_is_undated(core_.is_undated());
  message.landmark = own.SerializeAsString();
}

bool Histories::accepts(const raft::Message& message, std::uint64_t data_incarnation,
                        const StateMachine* arrived) {
  raft::Node& node = core_.raft;
  Landmark seen = arrived != nullptr ? landmark_of(*arrived) : Landmark();
  if (!seen.MergeFromString(message.landmark)) return false;
  const bool is_append = message.kind == raft::MessageKind::append;
  const bool acknowledges = message.kind == raft::MessageKind::append_response && core_.is_ready();
  const bool differs =
      seen.is_halted() || contradicts(core_, {seen.term(), seen.index()}, seen.digest(), true) ||
      (is_append && contradicts(core_, message, seen.log_digest())) ||
      (acknowledges && contradicts(core_, {message.term, message.log_index}, 0, false)) ||
      (arrived != nullptr && lacks_last_changes(core_.state, *arrived));
  // A member that a restore or --force-new-cluster has left behind must not halt this cluster.
  const Member* sender = core_.state.membership().find(message.from);
  if (sender != nullptr && data_incarnation != 0 && sender->data_incarnation == data_incarnation) {
    if (differs) node.halt();
    if (seen.term() == message.term) kept_[sender->id] = std::max(kept_[sender->id], seen.index());
    has_lost_log_ |= !node.is_halted() && !node.voteless() && seen.kept() > node.log().last_index();
    landmarks_[sender->id] = seen;
  }
  // No entry creates this many revisions. So an unknown sender with such a revision belongs to a
  // copy of the cluster, made with --force-new-cluster before stores recorded a lineage.
  constexpr double kRevisionsPerEntryMax = 100'000;
  const raft::Index entries = seen.index() - std::min(seen.index(), core_.state.applied_index());
  const bool is_bumped =
      static_cast<double>(seen.revision() - core_.state.store().current_revision()) >
      kRevisionsPerEntryMax * static_cast<double>(entries + 1);
  if (sender == nullptr && is_bumped && !core_.state.membership().empty()) return false;
  return !differs && !node.is_halted() && !has_lost_log_;
}

std::string Histories::describe() const {
  std::map<raft::NodeId, Landmark> known = landmarks_;
  known[core_.raft.id()] = landmark_of(core_.state);
  // Sort by revision first: lease renewals add entries too, but only key changes add revisions.
  std::multimap<std::pair<std::int64_t, raft::Index>, std::string, std::greater<>> by_length;
  for (const Member& member : core_.state.membership().all()) {
    const Landmark& seen = known[member.id];
    const std::string length = formatted("{} entries, revision {}", seen.index(), seen.revision());
    by_length.emplace(std::pair(seen.revision(), seen.index()),
                      (member.name.empty() ? hex(member.id) : member.name) + ": " +
                          (seen.index() == 0 ? "unknown" : length));
  }
  std::string text = "the members have two histories, and serve no clients. The longest first";
  for (const auto& [length, line] : by_length) text += "; " + line;
  return text +
         ". Was a disk reset to a snapshot? Stop all members, start the one whose history "
         "you keep with --force-new-cluster, and replace the others";
}

}  // namespace conclave::replica
