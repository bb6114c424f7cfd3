#include "conclave/election/standing/entry_writer.h"

#include <utility>

namespace conclave::election {

EntryWriter::EntryWriter(Keys keys, std::string entry_key, LeaseId lease, Announcement as_leader,
                         Announcement as_follower)
    : keys_(std::move(keys)),
      entry_key_(std::move(entry_key)),
      lease_(lease),
      as_leader_(std::move(as_leader)),
      as_follower_(std::move(as_follower)) {}

std::optional<Txn> EntryWriter::keep(Instant now, const std::string& entry,
                                     const std::string& record_key, const PublishedRole& role) {
  if (role != wanted_) {
    wanted_ = role;
    ++wanted_serial_;
    retry_at_ = Instant::max();
  }
  if (now >= retry_at_) retry_at_ = Instant::max();
  if (pending_ || retry_at_ != Instant::max()) return std::nullopt;
  if (is_published() && entry + record_key == stored_entry_) return std::nullopt;
  Txn txn;
  only_removes_ = is_full_ && !is_withdrawn();
  // The first write has all removals, too, so a missing right shows before the campaign.
  if (!is_published()) add_removals(txn);
  if (!only_removes_) {
    txn.compares.push_back(modified_at(entry_key_, entry_revision_));
    txn.success.emplace_back(Put{.key = entry_key_, .value = entry, .lease = lease_});
    if (!record_key.empty()) txn.success.emplace_back(Put{.key = record_key, .value = entry});
    txn.failure.emplace_back(Get{.key = entry_key_});
    // etcd 3.4 does not look into nested transactions for missing rights. These keys never exist.
    for (const Announcement* what : {&as_leader_, &as_follower_}) {
      if (!has_entry() && !what->key.empty()) txn.failure.emplace_back(Delete{what->key + "+"});
    }
    if (!is_published()) add_announcements(txn);
  }
  sent_entry_ = entry + record_key;
  sent_serial_ = wanted_serial_;
  pending_ = true;
  return txn;
}

// Another process may have written the key since, so each removal compares the lease.
void EntryWriter::add_removals(Txn& txn) const {
  const auto remove = [&](const std::string& key) {
    if (key.empty()) return;
    Txn own;
    own.compares.push_back({.key = key, .target = Compare::Target::lease, .number = lease_});
    own.success.emplace_back(Delete{.key = key});
    txn.success.emplace_back(std::move(own));
  };
  if (wanted_.kind != PublishedRole::Kind::leader) {
    remove(keys_.ready);
    remove(as_leader_.key);
  }
  if (wanted_.kind != PublishedRole::Kind::follower) remove(as_follower_.key);
}

void EntryWriter::add_announcements(Txn& txn) const {
  const auto announce = [this](Txn& to, const Announcement& what) {
    if (what.key.empty()) return;
    to.success.emplace_back(Put{.key = what.key, .value = what.value, .lease = lease_});
  };
  if (wanted_.kind == PublishedRole::Kind::follower) announce(txn, as_follower_);
  if (wanted_.kind != PublishedRole::Kind::leader) return;
  Txn guarded;
  guarded.compares.push_back(created_at(wanted_.key, wanted_.fence.revision));
  if (!wanted_.ready.empty()) announce(guarded, {keys_.ready, wanted_.ready});
  announce(guarded, as_leader_);
  guarded.success.emplace_back(Delete{.key = keys_.given});
  txn.success.emplace_back(std::move(guarded));
}

Result<void> EntryWriter::on_txn(Instant now, const Result<TxnResult>& answer) {
  pending_ = false;
  if (!answer) {
    const Error& error = answer.error();
    // It may have been carried out all the same.
    stored_entry_.clear();
    is_full_ = machine::is_store_full(error) && !only_removes_;
    if (!is_full_ || is_withdrawn()) retry_at_ = now + backoff_.next();
    // The session finds out by itself that its lease is gone.
    if (machine::is_transient(error.code) || error.code == Errc::not_found) return {};
    return error;
  }
  is_answered_ = true;
  if (!answer->succeeded) {
    // An attempt whose answer was lost has written the entry, or somebody has deleted it.
    const auto* read =
        answer->results.empty() ? nullptr : std::get_if<GetResult>(&answer->results[0]);
    entry_revision_ = read == nullptr || read->kvs.empty() ? 0 : read->kvs.front().mod_revision;
    stored_entry_.clear();
    return {};
  }
  withdrawn_serial_ = sent_serial_;
  if (only_removes_) return {};
  is_full_ = false;
  backoff_.reset();
  published_serial_ = sent_serial_;
  stored_entry_ = std::move(sent_entry_);
  entry_revision_ = answer->revision;
  return {};
}

}  // namespace conclave::election
