#include "conclave/node/catch_up_barrier.h"

#include <algorithm>
#include <memory>
#include <variant>

namespace conclave::server {

bool CatchUpBarrier::holds(CoreQueue::Submission& submission) {
  if (!is_raised_ || !api::writes(submission.call)) return false;
  const api::Credentials* credentials = api::credentials_of(submission.call);
  if (credentials == nullptr || credentials->certificate_name.empty()) return false;
  held_.push_back({std::move(submission), accounts_revision_()});
  if (std::exchange(is_reading_, true)) return true;
  struct Read {
    etcdserverpb::RangeRequest request;
    etcdserverpb::RangeResponse response;
    api::Credentials credentials{.certificate_name = "root", .is_member = true};
  };
  const auto read = std::make_shared<Read>();
  read->request.set_key("any");
  read->request.set_count_only(true);
  submit_({api::RangeCall{{&read->request, &read->response, &read->credentials}},
           [this, read](const api::Outcome& outcome) { read_ended(outcome); }, nullptr});
  return true;
}

void CatchUpBarrier::read_ended(const api::Outcome& outcome) {
  is_reading_ = false;
  // Under the alarm CORRUPT all reads fail, and only a write clears it, so let writes pass.
  if (outcome || outcome == api::Refusal::corrupt) is_raised_ = false;
  for (Held& held : std::exchange(held_, {})) {
    // If the accounts have changed, the call's certificate may have been revoked. Nothing was
    // proposed, so a client that is still allowed can safely retry.
    if (is_raised_ || held.accounts_revision != accounts_revision_()) {
      held.submission.done(api::Refusal::no_leader);
    } else {
      submit_(std::move(held.submission));
    }
  }
}

void CatchUpBarrier::give_up(const google::protobuf::Message* response) {
  const auto found = std::ranges::find_if(held_, [response](const Held& held) {
    const auto has_it = [response](const auto& call) { return call.response == response; };
    return std::visit(has_it, held.submission.call);
  });
  if (found == held_.end()) return;
  const RequestHandler::Done done = std::move(found->submission.done);
  held_.erase(found);
  done(api::Refusal::stopped);
}

}  // namespace conclave::server
