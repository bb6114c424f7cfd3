#include "conclave/failover/candidate/entry_writer.h"

#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/store/reads.h"

namespace conclave::election {

void EntryWriter::keep(Instant now, const std::string& entry, const std::string& record_key,
                       const PublishedRole& role) {
  if (role != wanted_) {
    wanted_ = role;
    ++wanted_serial_;
    retry_at_ = {};
  }
  if (!context_.is_due_else_wake(now, retry_at_) || request_ != 0) return;
  if (is_published() && entry + record_key == stored_entry_) return;
  Txn txn;
  only_removes_ = is_full_ && !is_withdrawn();
  // Even the first write includes the deletions, so that a missing permission is noticed before the
  // candidate campaigns.
  if (!is_published()) add_removals(txn);
  txn.compares.push_back(modified_at(entry_key_, entry_revision_));
  txn.failure.emplace_back(Get{.key = entry_key_});
  if (!only_removes_) {
    txn.success.emplace_back(Put{.key = entry_key_, .value = entry, .lease = lease_});
    if (!record_key.empty()) txn.success.emplace_back(Put{.key = record_key, .value = entry});
    // etcd 3.4 does not check permissions inside nested transactions, where we write the registry
    // keys. To force a check, also delete an unused key next to each registry key.
    for (const Announcement* what : {&context_.config.as_leader, &context_.config.as_follower}) {
      if (!has_entry() && !what->key.empty()) txn.failure.emplace_back(Delete{what->key + "+"});
    }
    if (!is_published()) add_announcements(txn);
    if (!is_published() && !record_key.empty()) delete_stand_ins(txn);
  }
  sent_entry_ = entry + record_key;
  sent_serial_ = wanted_serial_;
  request_ = context_.send(now, std::move(txn));
}

// Deletes the keys that announce roles which the candidate does not have. A key is deleted only if
// it is still on our lease, since another process may have rewritten it.
void EntryWriter::add_removals(Txn& txn) const {
  const auto remove = [&](const std::string& key) {
    if (key.empty()) return;
    Txn own;
    own.compares.push_back({.key = key, .target = Compare::Target::lease, .number = lease_});
    own.success.emplace_back(Delete{.key = key});
    txn.success.emplace_back(std::move(own));
  };
  if (wanted_.kind != PublishedRole::Kind::leader) {
    remove(context_.keys.ready);
    remove(context_.config.as_leader.key);
  }
  if (wanted_.kind != PublishedRole::Kind::follower) remove(context_.config.as_follower.key);
}

void EntryWriter::add_announcements(Txn& txn) const {
  const auto announce = [this](Txn& to, const Announcement& what) {
    if (what.key.empty()) return;
    to.success.emplace_back(Put{.key = what.key, .value = what.value, .lease = lease_});
  };
  if (wanted_.kind == PublishedRole::Kind::follower) announce(txn, context_.config.as_follower);
  if (wanted_.kind != PublishedRole::Kind::leader) return;
  Txn guarded;
  guarded.compares.push_back(created_at(wanted_.key, wanted_.fence.revision));
  if (!wanted_.ready.empty()) announce(guarded, {context_.keys.ready, wanted_.ready});
  announce(guarded, context_.config.as_leader);
  guarded.success.emplace_back(Delete{.key = context_.keys.given});
  txn.success.emplace_back(std::move(guarded));
}

// Deletes the extra status keys that release 0.10 stored. They have no lease, so they never expire.
void EntryWriter::delete_stand_ins(Txn& txn) const {
  if (context_.config.copies == 0) return;
  const std::string prefix = context_.keys.stand_ins(context_.candidate);
  txn.success.emplace_back(Delete{.key = prefix, .range_end = prefix_end(prefix)});
}

Result<void> EntryWriter::on_txn(Instant now, const Result<TxnResult>& response) {
  request_ = 0;
  if (!response) {
    const Error& error = response.error();
    // The transaction may have been applied despite the error.
    stored_entry_.clear();
    is_full_ = machine::is_store_full(error) && !only_removes_;
    if (!is_full_ || is_withdrawn())
      retry_at_ = now + lasting_refusal_.pause(now, error, backoff_.next());
    // not_found means that the lease is gone, which the session notices by itself.
    if (machine::is_transient(error.code) || error.code == Errc::not_found) return {};
    return error;
  }
  is_answered_ = true;
  if (!response->succeeded) {
    // The revision check failed: a write whose response was lost succeeded, or the key was deleted.
    entry_revision_ = key_at(*response, 0).mod_revision;
    stored_entry_.clear();
    return {};
  }
  withdrawn_serial_ = sent_serial_;
  if (only_removes_) return {};
  is_full_ = false;
  backoff_.reset();
  published_serial_ = sent_serial_;
  stored_entry_ = std::move(sent_entry_);
  entry_revision_ = response->revision;
  return {};
}

}  // namespace conclave::election
