#include "conclave/client/core/cluster_check.h"

#include <algorithm>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/base/bytes.h"
#include "conclave/base/text/text.h"

namespace conclave::client {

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

ClusterCheck::ClusterCheck(Store& store, ChannelFactory& factory,
                           const std::vector<std::string>& endpoints,
                           std::function<void(const std::string&)> warn)
    : store_(store), factory_(factory), warn_(std::move(warn)) {
  questions_.reserve(endpoints.size());
  for (const std::string& name : endpoints) questions_.push_back({std::string(trimmed(name))});
  Executor& executor = store_.executor();
  tick_timer_ = executor.run_at(executor.now() + kFirstDelay, [this] { tick(); });
}

ClusterCheck::~ClusterCheck() {
  store_.executor().cancel(tick_timer_);
  store_.executor().cancel(close_timer_);
}

void ClusterCheck::tick() {
  Executor& executor = store_.executor();
  const Instant now = executor.now();
  tick_timer_ = executor.run_at(now + kInterval, [this] { tick(); });
  close_channels(/*also_unanswered=*/true);
  const std::uint64_t current = store_.cluster_id();
  if (current == 0) return;
  if (std::exchange(checked_cluster_id_, current) != current) {
    has_warned_ = false;
    retry_pause_ = kInterval;
  } else if (!has_warned_ && now >= retry_at_ &&
             std::ranges::count(questions_, 0U, &Question::cluster_id) > 0) {
    retry_pause_ = std::min(2 * retry_pause_, kLongestRetryPause);
  } else {
    return;
  }
  retry_at_ = now + retry_pause_;
  for (Question& question : questions_) ask(question);
}

void ClusterCheck::ask(Question& question) {
  question.cluster_id = 0;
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
  question.cluster_id = cluster_id;
  // A channel must outlive its own callback.
  Executor& executor = store_.executor();
  executor.cancel(close_timer_);
  close_timer_ = executor.run_at(executor.now(), [this] { close_channels(false); });
  const auto other = std::ranges::find_if(questions_, [cluster_id](const Question& one) {
    return one.cluster_id != 0 && one.cluster_id != cluster_id;
  });
  if (cluster_id != 0 && other != questions_.end() && !std::exchange(has_warned_, true)) {
    const auto shown = [](const Question& one) {
      return one.endpoint + " (cluster " + hex(one.cluster_id) + ")";
    };
    warn_("the endpoints " + shown(*other) + " and " + shown(question) +
          " are in different clusters, so two clients can hold the same lock");
  }
  question.stream.reset();  // this destroys the running callback, so it comes last
}

void ClusterCheck::close_channels(bool also_unanswered) {
  for (Question& question : questions_) {
    if (also_unanswered) question.stream.reset();
    if (!question.stream) question.channel.reset();
  }
}

}  // namespace conclave::client
