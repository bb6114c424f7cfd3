#include "conclave/transport/snapshots/snapshot_offers.h"

#include <utility>
#include <vector>

#include <grpcpp/grpcpp.h>

#include "conclave/transport/incoming_link.h"
#include "conclave/transport/reception.h"

namespace conclave::transport {
namespace {

class SnapshotCall final : public std::enable_shared_from_this<SnapshotCall> {
 public:
  explicit SnapshotCall(Reception& reception)
      : reception_(reception), hold_(reception.loop), writer_(&context_) {}

  void await() {
    reception_.service.RequestFetchSnapshot(&context_, &bytes_, &writer_, reception_.loop.queue(),
                                            reception_.loop.queue(),
                                            called_.begin(shared_from_this()));
  }

 private:
  void on_called(bool ok) {
    if (!ok) return;
    await_snapshot_request(reception_);
    Hello hello;
    if (const auto refusal = check_caller(context_, reception_, hello)) return fail(*refusal);
    if (!grpc::SerializationTraits<SnapshotRequest>::Deserialize(&bytes_, &request_).ok()) {
      return fail({grpc::StatusCode::INVALID_ARGUMENT, "the request cannot be decoded"});
    }
    const MemberId receiver = hello.from.member;
    if (request_.end() != NOT_ENDED) {
      reception_.offers.end(receiver, request_.number(), told_end());
      return writer_.Finish(raw_message(SnapshotChunk()), grpc::Status::OK,
                            finished_.begin(shared_from_this()));
    }
    reception_.offers.read(
        receiver, request_.number(), request_.chunk(),
        [self = shared_from_this()](Result<SnapshotOffers::Chunk> chunk) { self->give(chunk); });
  }
  void on_finished(bool) {}

  Result<void> told_end() const {
    if (request_.end() == TAKEN) return {};
    return Error{request_.end() == REFUSED ? Errc::refused : Errc::io, request_.reason()};
  }
  void give(Result<SnapshotOffers::Chunk>& read) {
    if (!read) return fail({grpc::StatusCode::ABORTED, read.error().message});
    SnapshotChunk chunk;
    chunk.set_is_last(!read->has_value());
    chunk.set_data(std::move(*read).value_or(std::string()));
    writer_.Finish(raw_message(chunk), grpc::Status::OK, finished_.begin(shared_from_this()));
  }
  void fail(const grpc::Status& status) {
    writer_.FinishWithError(status, finished_.begin(shared_from_this()));
  }

  Reception& reception_;
  const EventLoop::Hold hold_;
  grpc::ServerContext context_;
  grpc::ByteBuffer bytes_;
  SnapshotRequest request_;
  grpc::ServerAsyncResponseWriter<grpc::ByteBuffer> writer_;
  Operation<SnapshotCall, &SnapshotCall::on_called> called_;
  Operation<SnapshotCall, &SnapshotCall::on_finished> finished_;
};

}  // namespace

void await_snapshot_request(Reception& reception) {
  std::make_shared<SnapshotCall>(reception)->await();
}

std::uint64_t SnapshotOffers::offer(MemberId to, std::unique_ptr<SnapshotSource> source,
                                    Done done) {
  {
    const std::lock_guard lock(mutex_);
    if (!is_stopped_) {
      const std::uint64_t number = ++last_;
      offers_.emplace(number,
                      std::make_shared<Offer>(Offer{to, std::move(source), std::move(done)}));
      loop_.post([this, number] { end_if_idle(number, 0); });
      return number;
    }
  }
  done(Error{Errc::cancelled, "the links were stopped"});
  return 0;
}

void SnapshotOffers::end_if_idle(std::uint64_t number, std::uint64_t chunks) {
  loop_.after(idle_timeout_, [this, number, chunks] {
    std::shared_ptr<Offer> offer;
    {
      const std::lock_guard lock(mutex_);
      const auto found = offers_.find(number);
      if (found == offers_.end() || found->second->chunks != chunks) return;
      offer = found->second;
    }
    end(offer->to, number, Error{Errc::unavailable, "the member does not come for its snapshot"});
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
      if (!offer->is_read) end_if_idle(number, offer->chunks);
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
