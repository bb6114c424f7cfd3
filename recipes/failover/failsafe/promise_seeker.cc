#include "conclave/failover/failsafe/promise_seeker.h"

#include <algorithm>
#include <utility>

#include "conclave/failover/rules/eligibility.h"

namespace conclave::election {
namespace {

// Returns the name of a candidate that does not use failsafe mode, if there is one. Candidates that
// seem to have stopped count too, because they may only be partitioned from the cluster.
std::optional<std::string> candidate_without_failsafe(const Snapshot& snapshot) {
  for (const Place& place : snapshot.queue) {
    if (!place.entry) return place.label();
  }
  for (const Entry* entry : snapshot.running()) {
    if (entry->failsafe.address.empty() && !is_bystander(snapshot, *entry))
      return entry->process.label;
  }
  for (const auto& [candidate, record] : snapshot.records) {
    if (record.failsafe.address.empty()) return record.process.label;
  }
  return std::nullopt;
}

// Lists the running candidates other than `leader`. A killed process's status key stays for up to
// one TTL, so if a candidate has several status keys, the newest is used.
std::vector<Peer> running_peers(const Snapshot& snapshot, const Peer& leader) {
  std::map<std::pair<std::string, std::string>, const Entry*> newest;
  for (const Entry* entry : snapshot.running()) {
    if (entry->failsafe.address.empty() || entry->peer().is_same_candidate(leader)) continue;
    const Entry*& known = newest[{entry->failsafe.address, entry->candidate}];
    if (known == nullptr || known->revision < entry->revision) known = entry;
  }
  std::vector<Peer> peers;
  peers.reserve(newest.size());
  for (const auto& [name, entry] : newest) peers.push_back(entry->peer());
  return peers;
}

}  // namespace

PromiseSeeker::PromiseSeeker(Roster blank, Duration margin, bool has_command)
    : wanted_(std::move(blank)), margin_(margin), has_command_(has_command) {}

void PromiseSeeker::observe(Instant now, const Snapshot& snapshot) {
  observed_at_ = now;
  // Each write of the peer list is conditional on the key's revision. So once the revision has
  // changed, none of our earlier writes can still succeed.
  if (std::exchange(stored_revision_, snapshot.roster_revision) != snapshot.roster_revision) {
    stored_ = snapshot.roster;
    is_recorded_ = stored_ && stored_->secret == wanted_.secret && !stored_->peers.empty();
    may_record_nobody_ = false;
    const std::vector<Peer> peers = is_recorded_ ? stored_.value().peers : std::vector<Peer>();
    std::erase_if(contacts_, [&](const auto& contact) {
      return !std::ranges::contains(peers, contact.first, &Peer::run);
    });
    add_contacts(now, peers);
  }
  const std::optional<std::string> outsider = candidate_without_failsafe(snapshot);
  wanted_.peers.clear();
  if (!has_command_ && !outsider) {
    wanted_.peers = running_peers(snapshot, wanted_.leader);
    keep_promising_peers(now);
  }
  const auto supports = [&](const Entry* entry) {
    return entry->supports.promises_across_terms || is_bystander(snapshot, *entry);
  };
  may_outlast_term_ =
      !outsider && std::ranges::all_of(snapshot.running(), supports) &&
      std::ranges::all_of(snapshot.records, [&](const auto& one) { return supports(&one.second); });
  wanted_.subject = has_command_ ? "" : outsider.value_or("");
  wanted_.fault = has_command_            ? FailsafeFault::has_command
                  : outsider              ? FailsafeFault::lacks_flag
                  : wanted_.peers.empty() ? FailsafeFault::alone
                                          : FailsafeFault::none;
  for (const Peer& peer : wanted_.peers) {
    const auto contact = contacts_.find(peer.run);
    if (contact == contacts_.end() || now < contact->second.heard_at + wanted_.ttl) continue;
    wanted_.fault = FailsafeFault::silent;
    wanted_.subject = peer.address;
  }
}

// Keeps a peer on the list while its promise not to lead lasts, even if its status key is gone.
// After an outage, a peer needs a moment to rewrite that key. If we dropped the peer and a second
// outage began, we could not ask it for a promise.
void PromiseSeeker::keep_promising_peers(Instant now) {
  if (!is_recorded_) return;
  for (const Peer& peer : stored_.value().peers) {
    const Instant promised_at = contacts_.at(peer.run).promised_at;
    const bool is_listed = std::ranges::count(wanted_.peers, peer.address, &Peer::address) != 0;
    if (!is_listed && promised_at != Instant{} && now < promised_at + wanted_.ttl)
      wanted_.peers.push_back(peer);
  }
  std::ranges::stable_sort(wanted_.peers, {}, &Peer::address);
}

// Forgets any write of the peer list that is still in flight. The write is conditional on the
// leader's previous queue key, which is gone, so the write will fail.
void PromiseSeeker::on_re_elected(TermId term) {
  wanted_.term = term;
  ++wanted_.re_elections;
  stored_revision_ = -1;
}

std::optional<Roster> PromiseSeeker::take_roster_to_write(Instant renewed_until) {
  if (stored_ == wanted_) return std::nullopt;
  // Do not change the peer list while the peers' promises let us lead beyond our lease's expiry. A
  // new peer has not promised to wait, and could lead as soon as the lease expires.
  if (renewed_until < promised_until_) return std::nullopt;
  add_contacts(observed_at_, wanted_.peers);
  may_record_nobody_ = may_record_nobody_ || wanted_.peers.empty();
  return wanted_;
}

void PromiseSeeker::add_contacts(Instant now, const std::vector<Peer>& peers) {
  for (const Peer& peer : peers) contacts_.try_emplace(peer.run, Contact{peer.address, now});
}

std::vector<Datagram> PromiseSeeker::ask(Instant now, FailsafeMessage::Kind kind) {
  std::vector<Datagram> questions;
  if (!is_on()) return questions;
  questions.reserve(contacts_.size());
  for (const auto& [run, contact] : contacts_) {
    questions.push_back({contact.address, FailsafeMessage{kind, run, now}.seal(wanted_.secret)});
  }
  return questions;
}

std::vector<Datagram> PromiseSeeker::report_position(Instant now, std::int64_t position) const {
  const std::string bytes =
      FailsafeMessage{FailsafeMessage::Kind::position, position, now}.seal(wanted_.secret);
  std::vector<Datagram> all;
  all.reserve(contacts_.size());
  for (const auto& [run, contact] : contacts_) all.push_back({contact.address, bytes});
  return all;
}

void PromiseSeeker::on_answer(std::string_view bytes) {
  const std::optional<FailsafeMessage> response = FailsafeMessage::open(bytes, wanted_.secret);
  if (!response || response->is_question() || !contacts_.contains(response->run)) return;
  Contact& contact = contacts_.at(response->run);
  contact.heard_at = std::max(contact.heard_at, response->asked_at);
  if (response->kind != FailsafeMessage::Kind::promise || !is_on()) return;
  contact.promised_at = std::max(contact.promised_at, response->asked_at);
  Instant all_since = contact.promised_at;
  for (const auto& [run, other] : contacts_) all_since = std::min(all_since, other.promised_at);
  if (all_since == Instant{}) return;
  promised_until_ = std::max(promised_until_, all_since + wanted_.ttl - margin_);
}

std::string PromiseSeeker::peer_with_shortest_promise() const {
  if (!is_on()) return {};
  const auto since = [](const auto& contact) { return contact.second.promised_at; };
  return std::ranges::min_element(contacts_, {}, since)->second.address;
}

}  // namespace conclave::election
