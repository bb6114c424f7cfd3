#include "conclave/cli/turns/turn_queue.h"

#include <algorithm>
#include <cstdint>

#include "conclave/base/text/format.h"
#include "conclave/base/timeout.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/api_calls.h"
#include "conclave/lock/mutex.h"

namespace conclave::cli {
namespace {

Error not_the_holder(const std::string& name, std::int64_t fence, const QueueState& queue) {
  std::string message = formatted("{} is not held with fence {}: it is ", name_text(name), fence);
  if (queue.contenders.empty()) {
    message += "free";
  } else {
    const Contender& holder = queue.contenders.front();
    message += formatted("{}, fence {}", holder_text(holder), holder.fence.revision);
  }
  return {Errc::refused, message + "; nothing was done"};
}

}  // namespace

Result<etcdserverpb::RangeResponse> read_key(Client& client, const std::string& key,
                                             std::int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  return call<api::RangeCall>(client, request);
}

BreakOptions break_options(const Arguments& arguments, bool force) {
  BreakOptions options{.force = force};
  if (arguments.has(kTimeoutFlag))
    options.deadline = Timeout(arguments.get(kTimeoutFlag)).deadline_from(BootClock::now());
  if (arguments.get(kQuietFlag)) return options;
  options.on_wait = [] {
    say("waiting until the holder stops or its TTL has passed; --force does not wait");
  };
  return options;
}

int break_holder(Client& client, const std::string& name, std::int64_t fence,
                 const BreakOptions& options) {
  const auto queue = Mutex::list(client, name);
  if (!queue) return fail(of_store(queue.error()));
  const auto holder = std::ranges::find(queue->contenders, Fence{fence}, &Contender::fence);
  if (holder == queue->contenders.end() || !holder->holds) {
    return fail(not_the_holder(name, fence, *queue));
  }
  const auto broken = Mutex::break_holder(client, name, {.revision = fence}, options);
  if (!broken) {
    Error error = of_store(broken.error());
    if (error.code == Errc::not_held) error.code = Errc::refused;
    return fail(error);
  }
  return print(
      formatted("{} taken from {}, fence {}\n", name_text(name), contender_text(*holder), fence));
}

}  // namespace conclave::cli
