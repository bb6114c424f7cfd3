#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/front/request_handler.h"

#include "tests/support/message_text.h"
#include "tests/support/refusals.h"

namespace conclave::test {

// A watch stream that records its requests.
class PretendWatch : public front::WatchStream {
 public:
  // The records, which outlive the stream.
  struct Notes {
    std::mutex mutex;
    std::condition_variable changed;
    std::vector<etcdserverpb::WatchCreateRequest> created;
    std::vector<std::int64_t> cancelled;
    int progress_requests = 0;
    int acknowledged = 0;
    bool destroyed = false;

    template <class Condition>
    bool wait(Condition condition) {
      std::unique_lock lock(mutex);
      return changed.wait_for(lock, std::chrono::seconds(30), condition);
    }
  };

  explicit PretendWatch(std::shared_ptr<Notes> notes) : notes_(std::move(notes)) {}
  ~PretendWatch() override {
    note([&] { notes_->destroyed = true; });
  }
  PretendWatch(const PretendWatch&) = delete;
  PretendWatch& operator=(const PretendWatch&) = delete;

  void create(etcdserverpb::WatchCreateRequest request) override {
    note([&] { notes_->created.push_back(std::move(request)); });
  }
  void cancel(std::int64_t watch_id) override {
    note([&] { notes_->cancelled.push_back(watch_id); });
  }
  void request_progress() override {
    note([&] { ++notes_->progress_requests; });
  }
  void acknowledge() override {
    note([&] { ++notes_->acknowledged; });
  }

 private:
  template <class Change>
  void note(Change change) {
    {
      const std::lock_guard lock(notes_->mutex);
      change();
    }
    notes_->changed.notify_all();
  }

  const std::shared_ptr<Notes> notes_;
};

// A request handler without a store. It records each request, fills in header.revision with the
// number of requests so far, which tells the replies apart, and answers at once, or with a refusal
// if one is set. After hold(), it answers only when told to. Thread-safe.
class PretendHandler : public front::RequestHandler {
 public:
  // Answers all later requests with this refusal; nothing means success.
  void refuse_with(std::optional<api::Refusal> refusal) {
    const std::lock_guard lock(mutex_);
    refusal_ = refusal;
  }
  // Makes later requests wait for answer().
  void hold() {
    const std::lock_guard lock(mutex_);
    holding_ = true;
  }
  void answer_at_once() {
    const std::lock_guard lock(mutex_);
    holding_ = false;
  }
  bool wait_for_held(std::size_t count) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, std::chrono::seconds(30), [&] { return held_.size() >= count; });
  }
  std::size_t held() {
    const std::lock_guard lock(mutex_);
    return held_.size();
  }
  // Answers the held request at `index`, on the calling thread.
  void answer(std::size_t index, std::optional<api::Refusal> refusal = std::nullopt) {
    Done done;
    {
      const std::lock_guard lock(mutex_);
      const auto chosen = held_.begin() + static_cast<std::ptrdiff_t>(index);
      done = std::move(*chosen);
      held_.erase(chosen);
    }
    done(reply_with(refusal));
  }
  // The last request of the type with this name, as text.
  std::string last(const std::string& type) {
    const std::lock_guard lock(mutex_);
    return last_[type];
  }
  // Waits for the nth watch stream to be opened.
  struct OpenedWatch {
    std::shared_ptr<front::WatchSink> sink;
    std::shared_ptr<PretendWatch::Notes> notes;
  };
  std::optional<OpenedWatch> wait_for_watch(std::size_t index = 0) {
    std::unique_lock lock(mutex_);
    const bool opened =
        changed_.wait_for(lock, std::chrono::seconds(30), [&] { return watches_.size() > index; });
    return opened ? std::optional(watches_[index]) : std::nullopt;
  }
  // Releases the sinks, as a node does when a stream is destroyed.
  void forget_watches() {
    const std::lock_guard lock(mutex_);
    watches_.clear();
  }

  // Makes the front pass the caller's credentials with all later requests.
  void ask_who() { needs_credentials_ = true; }
  bool needs_credentials() const override { return needs_credentials_; }
  // The credentials of the last call, as "token/certificate name"; "nobody" if it had none.
  std::string last_caller() {
    const std::lock_guard lock(mutex_);
    return last_caller_;
  }

  void submit(const api::AnyCall& call, Done done) override {
    {
      const std::lock_guard lock(mutex_);
      const api::Credentials* shown = api::credentials_of(call);
      last_caller_ = shown == nullptr ? "nobody" : shown->token + "/" + shown->certificate_name;
    }
    if (std::holds_alternative<api::AuthenticateCall>(call)) {
      return done(api::Refusal::authentication_not_enabled);
    }
    std::visit(
        [&](const auto& each) {
          fill(*each.request, *each.response);
          take(*each.request, each.response, std::move(done));
        },
        call);
  }
  void snapshot(const api::Credentials* /*credentials*/,
                std::function<void(std::shared_ptr<front::SnapshotPieces>)> opened) override {
    opened(nullptr);
  }

  // From now on there is no leader: calls that require one are refused, and streams that do must
  // end.
  void lose_leader() { has_leader_ = false; }
  bool has_leader() const override { return has_leader_; }
  bool is_cut_off() const override { return !has_leader_; }

  std::unique_ptr<front::WatchStream> open_watch(std::shared_ptr<front::WatchSink> sink) override {
    auto notes = std::make_shared<PretendWatch::Notes>();
    {
      const std::lock_guard lock(mutex_);
      watches_.push_back({std::move(sink), notes});
    }
    changed_.notify_all();
    return std::make_unique<PretendWatch>(notes);
  }

 private:
  // Fills in the response fields that are specific to a request type. Most types have none.
  template <class Request, class Response>
  static void fill(const Request&, Response&) {}
  static void fill(const etcdserverpb::RangeRequest& request,
                   etcdserverpb::RangeResponse& response) {
    auto* kv = response.add_kvs();
    kv->set_key(request.key());
    kv->set_value("value");
    response.set_count(1);
  }
  static void fill(const etcdserverpb::PutRequest& request, etcdserverpb::PutResponse& response) {
    response.mutable_prev_kv()->set_key(request.key());
  }
  static void fill(const etcdserverpb::DeleteRangeRequest&,
                   etcdserverpb::DeleteRangeResponse& response) {
    response.set_deleted(3);
  }
  static void fill(const etcdserverpb::TxnRequest&, etcdserverpb::TxnResponse& response) {
    response.set_succeeded(true);
  }
  static void fill(const etcdserverpb::LeaseGrantRequest& request,
                   etcdserverpb::LeaseGrantResponse& response) {
    response.set_id(request.id());
    response.set_ttl(request.ttl());
  }
  static void fill(const etcdserverpb::LeaseKeepAliveRequest& request,
                   etcdserverpb::LeaseKeepAliveResponse& response) {
    response.set_id(request.id());
    response.set_ttl(10);
  }
  static void fill(const etcdserverpb::LeaseTimeToLiveRequest& request,
                   etcdserverpb::LeaseTimeToLiveResponse& response) {
    response.set_id(request.id());
    response.set_grantedttl(60);
  }
  static void fill(const etcdserverpb::LeaseLeasesRequest&,
                   etcdserverpb::LeaseLeasesResponse& response) {
    response.add_leases()->set_id(7);
  }
  static void fill(const etcdserverpb::StatusRequest&, etcdserverpb::StatusResponse& response) {
    response.set_version("3.7.0");
  }
  static void fill(const etcdserverpb::HashKVRequest& request,
                   etcdserverpb::HashKVResponse& response) {
    response.set_hash(4711);
    response.set_hash_revision(request.revision());
  }
  static void fill(const etcdserverpb::AlarmRequest& request,
                   etcdserverpb::AlarmResponse& response) {
    response.add_alarms()->set_memberid(request.memberid());
  }
  static void fill(const etcdserverpb::MemberListRequest&,
                   etcdserverpb::MemberListResponse& response) {
    response.add_members()->set_name("pretend");
  }

  template <class Request, class Response>
  void take(const Request& request, Response* response, Done done) {
    std::optional<api::Refusal> refusal;
    {
      const std::lock_guard lock(mutex_);
      last_[std::string(request.GetTypeName())] = test::message_text(request);
      response->mutable_header()->set_revision(++requests_);
      refusal = refusal_;
      if (holding_) held_.push_back(std::exchange(done, nullptr));
    }
    changed_.notify_all();
    if (done) done(reply_with(refusal));
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<api::Refusal> refusal_;
  bool holding_ = false;
  std::deque<Done> held_;
  std::map<std::string, std::string> last_;
  std::int64_t requests_ = 0;
  std::string last_caller_;
  std::atomic<bool> needs_credentials_{false};
  std::atomic<bool> has_leader_{true};
  std::vector<OpenedWatch> watches_;
};

}  // namespace conclave::test
