#include <algorithm>
#include <utility>

#include "conclave/mvcc/walks/write_walk.h"

namespace conclave::mvcc {

std::optional<Revision> Changes::put(const etcdserverpb::PutRequest& request, WalkBudget& budget) {
  const KeyIndex::Entry* before = store_->index_.find_live(request.key());
  KeyVersion version{{revision_, count_}, revision_, 1};
  std::optional<Revision> replaced;
  mvccpb::Event event;
  mvccpb::KeyValue& kv = *event.mutable_kv();
  if (before != nullptr && request.ignore_value()) {
    mvccpb::KeyValue previous;
    store_->read_record(before->head().modified, previous);
    kv.set_value(std::move(*previous.mutable_value()));
  } else {
    kv.set_value(request.value());
  }
  kv.set_key(request.key());
  kv.set_lease(request.lease());
  if (before != nullptr) {
    replaced = before->head().modified;
    version.create_revision = before->head().create_revision;
    version.version = before->head().version + 1;
    if (request.ignore_lease()) kv.set_lease(before->lease());
  }
  kv.set_create_revision(version.create_revision);
  kv.set_mod_revision(revision_);
  kv.set_version(version.version);
  budget.take(WalkBudget::kWorkOfChange, kv.key().size() + kv.value().size());
  write(std::move(event), version);
  return replaced;
}

bool Changes::erase(std::string_view key, WalkBudget& budget) {
  budget.take(WalkBudget::kWorkOfChange, key.size());
  if (store_->index_.find_live(key) == nullptr) return false;
  erase_existing(key);
  return true;
}

void Changes::erase_existing(std::string_view key) {
  mvccpb::Event event;
  event.set_type(mvccpb::Event::DELETE);
  event.mutable_kv()->set_key(key.data(), key.size());
  write(std::move(event), KeyVersion{{revision_, count_}, 0, 0});
}

void Changes::write(mvccpb::Event&& event, const KeyVersion& version) {
  const bool deletion = version.is_deletion();
  mvccpb::KeyValue& kv = *event.mutable_kv();
  const std::int64_t lease = kv.lease();
  std::string bytes = kv.SerializeAsString();  // a deletion's record has only the key
  if (deletion) kv.set_mod_revision(revision_);

  const std::int64_t old_lease = store_->index_.add(kv.key(), version, lease, kv.value().size());
  if (old_lease != lease) lease_changes_.push_back({kv.key(), old_lease, lease});

  ++count_;
  if (++total_ == room_) make_room();
  total_bytes_ += bytes.size();
  keep_event(std::move(event), bytes.size());
  store_->overlay_.add_record(version.modified, deletion, std::move(bytes));
  store_->is_changing_ = true;
}

void Changes::keep_event(mvccpb::Event&& event, std::size_t bytes) {
  if (!events_) {
    events_ = std::make_shared<RevisionEvents>();
    events_->revision = revision_;
  }
  RevisionEvents& events = *events_;
  ++(event.type() == mvccpb::Event::PUT ? events.put_count : events.delete_count);
  events.byte_count += bytes;
  if (events.is_held() && store_->held_events_max_.admits(total_, total_bytes_)) {
    events.events.push_back(std::move(event));
    return;
  }
  if (events.is_held()) events.unheld = KeyBounds{event.kv().key(), event.kv().key()};
  if (!events.unheld) return;
  events.unheld->include(event.kv().key());
  if (events.events.empty()) return;
  for (const mvccpb::Event& held : events.events) events.unheld->include(held.kv().key());
  events.events = std::vector<mvccpb::Event>();
}

// Reserves space in large steps, because a batch that kept doubling would eventually move half a
// million writes at once. Unused capacity is never touched, and so takes no memory.
void Changes::make_room() {
  constexpr std::size_t kFactor = 128;
  const std::size_t more = std::min(store_->index_.size(), kFactor * total_);
  store_->overlay_.reserve(more + total_);
  room_ += more;
}

SharedEvents Changes::end_revision() {
  if (std::exchange(count_, 0) > 0) ++revision_;
  return events_ && events_->is_held() ? std::move(events_) : nullptr;
}

SharedEvents Changes::publish() {
  store_->current_ = count_ > 0 ? revision_ : revision_ - 1;
  store_->is_changing_ = false;
  return std::move(events_);
}

}  // namespace conclave::mvcc
