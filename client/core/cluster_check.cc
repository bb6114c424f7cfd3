#include "conclave/client/core/cluster_check.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"

namespace conclave::client {
namespace {

// After this long without a response, the request for an endpoint's cluster id is sent anew.
constexpr Duration kQuestionTimeout = std::chrono::seconds(3);

bool requires_existing_key(const Compare& compare) {
  return compare.target == Compare::Target::create_revision && compare.range_end.empty() &&
         compare.relation == Compare::Relation::equal && compare.number > 0;
}

bool requires_vacancy(const Compare& compare, const std::string& key) {
  if (!compare.range_end.empty()) return compare.key <= key && key < compare.range_end;
  return compare.key == key && compare.target <= Compare::Target::mod_revision &&
         compare.relation == Compare::Relation::equal && compare.number == 0;
}

}  // namespace

std::string identity_request() {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("health");
  return request.SerializeAsString();
}

std::optional<ResponseHeader> identity_in(std::string_view reply) {
  etcdserverpb::WatchResponse response;
  if (!response.ParseFromString(std::string(reply)) || response.header().cluster_id() == 0) {
    return std::nullopt;
  }
  return ResponseHeader{.cluster_id = response.header().cluster_id(),
                        .member_id = response.header().member_id()};
}

bool is_acquisition(const Txn& txn) {
  if (std::ranges::any_of(txn.compares, requires_existing_key)) return false;
  return std::ranges::any_of(txn.success, [&txn](const Op& op) {
    if (const Txn* const nested = std::get_if<Txn>(&op)) return is_acquisition(*nested);
    const Put* const put = std::get_if<Put>(&op);
    return put != nullptr && std::ranges::any_of(txn.compares, [put](const Compare& compare) {
             return requires_vacancy(compare, put->key);
           });
  });
}

ClusterCheck::ClusterCheck(Store& store, ChannelFactory& factory,
                           std::function<void(const std::string&)> warn)
    : store_(store), factory_(factory), warn_(std::move(warn)) {}

void ClusterCheck::set_endpoints(const std::vector<std::string>& endpoints) {
  questions_.clear();
  for (const std::string& name : endpoints) questions_.push_back({std::string(trimmed(name))});
  asked_at_ = last_acquisition_ = Instant::min();
  checked_cluster_id_ = 0;
  is_split_ = false;
  Executor& executor = store_.executor();
  tick_timer_.cancel();
  if (warn_ && has_several_endpoints()) {
    tick_timer_.set(executor, executor.now() + kFirstDelay, [this] { tick(); });
  }
  if (!waiting_.empty()) prepare();
}

void ClusterCheck::prepare() {
  if (asked_at_ == Instant::min() && has_several_endpoints()) ask_all();
}

void ClusterCheck::admit(Instant deadline, Store::Done<void> done) {
  Executor& executor = store_.executor();
  const Instant now = executor.now();
  // A busy client reuses the last cluster ids, so that no new check delays its acquisitions.
  const bool is_busy = now < std::exchange(last_acquisition_, now) + kShortInterval && !is_split_;
  const bool agree = responses_of(0) == 0 && responses_of(store_.cluster_id()) == questions_.size();
  if (now >= asked_at_ + (is_busy || agree ? kInterval : kShortInterval)) ask_all();
  if ((is_busy && waiting_.empty()) || !awaits_response()) return done(verdict());
  waiting_.push_back(std::move(done));
  const Instant end = now + std::min(kPatience, (std::max(deadline, now) - now) / 2);
  if (end >= timeout_ends_) return;
  timeout_ends_ = end;
  timeout_timer_.set(executor, end, [this] {
    for (Question& question : questions_) question.is_silent = question.stream != nullptr;
    release();
  });
}

Result<void> ClusterCheck::verdict() {
  // One stale member must not keep a running candidate from taking over. Only one cluster can have
  // a majority of the endpoints, so the clients of that cluster still exclude each other.
  const std::uint64_t own = store_.cluster_id();
  const bool has_majority = own != 0 && 2 * responses_of(own) > questions_.size();
  if (is_split_ && !(was_admitted_ && has_majority)) {
    return Error{was_admitted_ ? Errc::unavailable : Errc::refused,
                 difference() + "; nothing is acquired until only one of them answers"};
  }
  was_admitted_ = true;
  return {};
}

void ClusterCheck::release() {
  timeout_timer_.cancel();
  timeout_ends_ = Instant::max();
  for (const Store::Done<void>& done : std::exchange(waiting_, {})) done(verdict());
}

void ClusterCheck::tick() {
  Executor& executor = store_.executor();
  const Instant now = executor.now();
  tick_timer_.set(executor, now + kInterval, [this] { tick(); });
  const std::uint64_t current = store_.cluster_id();
  if (current == 0) return;
  if (std::exchange(checked_cluster_id_, current) != current) {
    retry_pause_ = kInterval;
  } else if (!is_split_ && now >= retry_at_ && responses_of(0) > 0) {
    retry_pause_ = std::min(2 * retry_pause_, kRetryPauseMax);
  } else {
    return;
  }
  retry_at_ = now + retry_pause_;
  if (responses_of(current) < questions_.size()) ask_all();
}

void ClusterCheck::ask_all() {
  asked_at_ = store_.executor().now();
  for (Question& question : questions_) {
    // Forget old cluster ids, which may date from before a restore. But if the ids differ, keep
    // each id until its request times out, because a distant second cluster may just be slow.
    if (!is_split_ || (question.stream && asked_at_ >= question.asked_at + kQuestionTimeout)) {
      question.cluster_id = 0;
    }
    if (!question.stream || asked_at_ >= question.asked_at + kQuestionTimeout) ask(question);
  }
  is_split_ = !difference().empty();
}

void ClusterCheck::ask(Question& question) {
  question.asked_at = asked_at_;
  question.stream.reset();
  Result<std::unique_ptr<Channel>> channel = factory_.open(question.endpoint);
  if (!channel) return;
  question.channel = *std::move(channel);
  const auto on_reply = [this, &question](std::string_view reply) {
    answered(question, identity_in(reply).value_or(ResponseHeader()).cluster_id);
  };
  question.stream = question.channel->open(
      kIdentityMethod, "",
      {on_reply, [this, &question](const CallStatus&) { answered(question, 0); }});
  question.stream->send(identity_request());
}

void ClusterCheck::answered(Question& question, std::uint64_t cluster_id) {
  // The stream holds the running callback, so it lives until this function returns.
  const std::unique_ptr<Stream> ended = std::move(question.stream);
  question.cluster_id = cluster_id;
  question.is_silent = question.is_silent && cluster_id == 0;
  // A channel must outlive its own callback.
  Executor& executor = store_.executor();
  close_timer_.set(executor, executor.now(), [this] {
    for (Question& one : questions_) {
      if (!one.stream) one.channel.reset();
    }
  });
  const std::string text = difference();
  const bool was_split = std::exchange(is_split_, !text.empty());
  if (is_split_ && !was_split && warn_) warn_(text + ", so two clients can hold the same lock");
  if (!awaits_response()) release();
}

std::size_t ClusterCheck::responses_of(std::uint64_t cluster_id) const {
  return static_cast<std::size_t>(
      std::ranges::count(questions_, cluster_id, &Question::cluster_id));
}

std::string ClusterCheck::difference() const {
  const Question* first = nullptr;
  for (const Question& one : questions_) {
    if (one.cluster_id == 0) continue;
    if (first == nullptr) first = &one;
    if (one.cluster_id == first->cluster_id) continue;
    return formatted("the endpoints {} (cluster {}) and {} (cluster {}) are in different clusters",
                     first->endpoint, hex(first->cluster_id), one.endpoint, hex(one.cluster_id));
  }
  return {};
}

bool ClusterCheck::awaits_response() const {
  return std::ranges::any_of(questions_,
                             [](const Question& one) { return one.stream && !one.is_silent; });
}

}  // namespace conclave::client
