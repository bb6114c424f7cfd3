#include "conclave/transport/snapshots/snapshot_offers.h"

#include <utility>
#include <vector>

namespace conclave::transport {

std::uint64_t SnapshotOffers::offer(MemberId to, std::unique_ptr<SnapshotSource> source,
                                    Done done) {
  {
    const std::lock_guard lock(mutex_);
    if (!is_stopped_) {
      const std::uint64_t number = ++last_;
      offers_.emplace(number,
                      std::make_shared<Offer>(Offer{to, std::move(source), std::move(done)}));
      loop_.post([this, to, number] { end_if_idle(to, number, 0); });
      return number;
    }
  }
  done(Error{Errc::cancelled, "the links were stopped"});
  return 0;
}

void SnapshotOffers::end_if_idle(MemberId to, std::uint64_t number, std::uint64_t chunks) {
  loop_.after(idle_timeout_, [this, to, number, chunks] {
    const std::shared_ptr<Offer> offer = find(to, number);
    if (offer == nullptr || offer->chunks != chunks) return;
    end(to, number, Error{Errc::unavailable, "the member does not come for its snapshot"});
  });
}

std::shared_ptr<SnapshotOffers::Offer> SnapshotOffers::find(MemberId to, std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  const auto found = offers_.find(number);
  return found == offers_.end() || found->second->to != to ? nullptr : found->second;
}

void SnapshotOffers::read(MemberId to, std::uint64_t number, std::uint64_t chunk, Give give) {
  const std::shared_ptr<Offer> offer = find(to, number);
  if (offer == nullptr || offer->chunks != chunk || offer->is_read) {
    return give(Error{Errc::not_found, "no such snapshot is offered"});
  }
  ++offer->chunks;
  disk_.run_soon([this, offer, to, number, give = std::move(give)] {
    auto next = std::make_shared<Result<Chunk>>(offer->source->next());
    loop_.post([this, offer, to, number, give, next] {
      // After the last chunk there is no timeout: installing the snapshot may take long, and the
      // receiver's links show that it lives.
      offer->is_read = *next && !(*next)->has_value();
      if (!offer->is_read) end_if_idle(to, number, offer->chunks);
      if (!*next) end(to, number, next->error());
      give(std::move(*next));
    });
  });
}

void SnapshotOffers::end(MemberId to, std::uint64_t number, const Result<void>& result) {
  std::shared_ptr<Offer> offer;
  {
    const std::lock_guard lock(mutex_);
    const auto found = offers_.find(number);
    if (found == offers_.end() || found->second->to != to) return;
    offer = std::move(found->second);
    offers_.erase(found);
  }
  offer->done(result);
  disk_.run_soon([ended = std::move(offer)] {});
}

void SnapshotOffers::end_all(MemberId to, const Error& error) {
  std::vector<std::uint64_t> numbers;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [number, offer] : offers_) {
      if (offer->to == to) numbers.push_back(number);
    }
  }
  for (const std::uint64_t number : numbers) end(to, number, error);
}

void SnapshotOffers::stop() {
  std::map<std::uint64_t, std::shared_ptr<Offer>> under_way;
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
    under_way.swap(offers_);
  }
  for (auto& [number, offer] : under_way) {
    offer->done(Error{Errc::cancelled, "the links were stopped"});
    disk_.run_soon([ended = std::move(offer)] {});
  }
}

}  // namespace conclave::transport
