#include "conclave/replica/storage/hash_checks.h"

#include <algorithm>
#include <utility>

#include "conclave/base/text/format.h"

namespace conclave::replica {
namespace {

// A question may be lost while links are being made or break.
constexpr Duration kAskAgain = std::chrono::seconds(1);

}  // namespace

HashChecks::Work HashChecks::next(const View& view, Instant now) {
  Work work;
  send_answers(view, work);
  begin_if_due(view, now);
  if (round_) {
    ask(view, now, work);
    if (starts_) {
      judge_start(view, now);
    } else {
      judge(view, now, work);
    }
  }
  begin_hash(view, now, work);
  return work;
}

void HashChecks::send_answers(const View& view, Work& work) {
  for (const auto& [to, answer] : std::exchange(answers_, {})) {
    if (to == view.self) {
      receive(to, answer);
    } else {
      work.answers.emplace_back(to, answer);
    }
  }
}

void HashChecks::begin_if_due(const View& view, Instant now) {
  if (round_) return;
  if (starts_) {
    if (view.members.size() < 2) {
      starts_ = false;  // there is no other member to compare with
      return;
    }
  } else {
    if (options_.interval == Duration{}) return;
    if (!view.leads) next_at_.reset();
    if (!view.leads || view.members.size() < 2) return;
    if (!next_at_) next_at_ = now + options_.interval;
    if (now < *next_at_) return;
    next_at_ = now + options_.interval;
  }
  round_ = Round{next_number_++, view.revision, view.members, now + options_.patience, {}, {}};
}

void HashChecks::ask(const View& view, Instant now, Work& work) {
  if (round_->asked != Instant{} && now - round_->asked < kAskAgain) return;
  const bool is_first = round_->asked == Instant{};
  round_->asked = now;
  const HashQuestion question{round_->number, round_->revision};
  for (const raft::NodeId member : round_->members) {
    if (round_->answers.contains(member)) continue;
    if (member != view.self) {
      work.questions.emplace_back(member, question);
    } else if (is_first) {
      asked_[member] = {member, question, now};
    }
  }
}

// One hash at a time, since each reads the whole store.
void HashChecks::begin_hash(const View& view, Instant now, Work& work) {
  std::erase_if(asked_, [&](const auto& each) {
    return now - each.second.at > options_.patience;  // the asking member has stopped waiting
  });
  if (hashing_) return;
  const auto due = std::ranges::find_if(
      asked_, [&](const auto& each) { return each.second.question.revision <= view.revision; });
  if (due == asked_.end()) return;
  hashing_ = due->second;
  asked_.erase(due);
  work.hash = hashing_->question.revision;
}

HashChecks::Groups HashChecks::groups(raft::NodeId self) const {
  Groups groups;
  const auto own = round_->answers.find(self);
  if (own == round_->answers.end() || own->second.compact_revision == HashAnswer::kNoHash) {
    return groups;
  }
  for (const auto& [member, answer] : round_->answers) {
    if (answer.compact_revision != own->second.compact_revision) continue;
    groups[answer.hash].push_back(member);
  }
  return groups;
}

void HashChecks::judge_start(const View& view, Instant now) {
  const auto own = round_->answers.find(view.self);
  std::size_t agree = 0;
  std::size_t differ = 0;
  for (const auto& [hash, members] : groups(view.self)) {
    (hash == own->second.hash ? agree : differ) += members.size();
  }
  // Members whose answers cannot be compared do not count as different.
  const std::size_t content = round_->answers.size() - differ;
  const bool is_settled = own != round_->answers.end() && 2 * content > round_->members.size();
  const bool all_answered = round_->answers.size() == round_->members.size();
  if (!is_settled && !all_answered && now < round_->ends) return;
  if (differ > 0 && differ >= agree) {
    failure_ = Error{Errc::refused,
                     formatted("the data of this member differ from those of {} others at revision "
                               "{}: remove it from the cluster, and add it again with an empty "
                               "data directory; or start it without the check",
                               differ, round_->revision)};
  }
  starts_ = false;
  round_.reset();
}

void HashChecks::judge(const View& view, Instant now, Work& work) {
  if (round_->answers.size() < round_->members.size() && now < round_->ends) return;
  const Groups by_hash = groups(view.self);
  const auto is_majority = [&](const auto& group) {
    return 2 * group.second.size() > round_->members.size();
  };
  if (by_hash.size() > 1 && std::ranges::none_of(by_hash, is_majority)) {
    work.differ.push_back(0);
  } else if (by_hash.size() > 1) {
    for (const auto& group : by_hash) {
      if (is_majority(group)) continue;
      work.differ.append_range(group.second);
    }
  }
  round_.reset();
}

void HashChecks::receive(raft::NodeId from, const HashQuestion& question, Instant now) {
  // Ignore a repeated request while its hash is being computed.
  if (hashing_ && hashing_->by == from && hashing_->question == question) return;
  asked_[from] = {from, question, now};
}

void HashChecks::receive(raft::NodeId from, const HashAnswer& answer) {
  if (round_ && round_->number == answer.number && round_->members.contains(from)) {
    round_->answers[from] = answer;
  }
}

void HashChecks::hashed(const HashAnswer& hash) {
  if (!hashing_) return;
  answers_.emplace_back(hashing_->by,
                        HashAnswer{hashing_->question.number, hash.compact_revision, hash.hash});
  hashing_.reset();
}

}  // namespace conclave::replica
