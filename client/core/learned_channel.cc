#include "conclave/client/core/learned_channel.h"

#include "conclave/api/errors.h"
#include "conclave/client/core/cluster_check.h"
#include "conclave/client/core/verdict.h"

namespace conclave::client {
namespace {

CallStatus no_member_there() {
  return {static_cast<int>(api::StatusCode::unavailable), "no member of the cluster answers",
          /*sent=*/false};
}

}  // namespace

void LearnedChannel::connect(ConnectDone done) {
  if (!connected()) cluster_id_ = 0;
  if (!inner_) inner_ = endpoints_->open_spare(address_);
  if (!inner_) {
    return executor_->post([alive = std::weak_ptr(alive_), done = std::move(done)] {
      if (!alive.expired()) done(no_member_there());
    });
  }
  inner_->connect([this, done = std::move(done)](const CallStatus& status) {
    is_answer(status) ? ask_for_cluster(done) : done(status);
  });
}

void LearnedChannel::abandon_connection() {
  cluster_id_ = 0;
  if (inner_) inner_->abandon_connection();
}

void LearnedChannel::close_connection() {
  cluster_id_ = 0;
  if (inner_) inner_->close_connection();
}

void LearnedChannel::ask_for_cluster(ConnectDone done) {
  const auto question = questions_.emplace(questions_.end());
  const auto answered = [this, question, done = std::move(done)](std::string_view reply) {
    if (const auto identity = identity_in(reply)) cluster_id_ = identity->cluster_id;
    const CallStatus status = connected() ? CallStatus() : no_member_there();
    const ConnectDone tell = done;
    questions_.erase(question);  // this destroys the running callback
    tell(status);
  };
  *question = inner_->open(kIdentityMethod, "",
                           {answered, [answered](const CallStatus&) { answered({}); }});
  (*question)->send(identity_request());
}

}  // namespace conclave::client
