#include "conclave/fleetlock/bridge.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/http/thread_pool.h"
#include "conclave/rollout/entries.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/windows.h"
#include "conclave/session/store_calls.h"

namespace conclave::fleetlock {
namespace {

constexpr std::chrono::seconds kAnswerTimeMax(24);
constexpr std::chrono::seconds kZoneCheckInterval(10);

RolloutRequest request_of(const Call& call) {
  return {.id = call.id,
          .zone = call.zone,
          .standing_only = true,
          .use_plan_zone = true,
          .address = call.address};
}

struct Job {
  Call call;
  http::Reply reply;
  Instant poll_until;
  std::stop_token over;       // nobody waits for the answer any more
  std::stop_token poll_over;  // that, or the client may have left
};

// Serves FleetLock from standing rollouts. Each answer is read from the store.
//
// Caveat: a permit that is given just as its client leaves stays with that id, which gets it when
// it asks again. To take it back would be wrong if the host has asked another bridge meanwhile.
//
// Threads: handle() on the server's. Stop the server before destroying this; the destructor then
// waits for the calls to the store that are under way.
class Bridge {
 public:
  Bridge(Store& store, ServeOptions options) : store_(store), options_(std::move(options)) {}

  void handle(const http::Request& request, const http::Reply& reply) {
    Result<Call, http::Response> call = read_call(request);
    if (!call) return reply.send(std::move(call).error());
    const auto& groups = options_.groups;
    if (!groups.empty() && std::ranges::find(groups, call->group) == groups.end()) {
      return reply.send(
          error_response(400, "unknown_group", "the group " + call->group + " is not in --groups"));
    }
    std::stop_source over;
    std::stop_source poll_over;
    auto end = [over, poll_over]() mutable {
      over.request_stop();
      poll_over.request_stop();
    };
    reply.on_gone(end);
    // Such a client gets an answer, but no long poll: if it has left, it would take a permit
    // unaware.
    reply.on_half_close([poll_over]() mutable { poll_over.request_stop(); });
    reply.after(kAnswerTimeMax, [end, reply]() mutable {
      end();
      reply.send(error_response(503, "unknown_outcome", "the store has not answered; ask again"));
    });
    const auto job =
        std::make_shared<Job>(Job{*std::move(call), reply, BootClock::now() + options_.long_poll,
                                  over.get_token(), poll_over.get_token()});
    const bool is_taken = job->call.kind == Call::Kind::pre_reboot
                              ? asks_.run([this, job] { ask(job); })
                              : releases_.run([this, job] { release(*job); });
    if (!is_taken) reply.send(server_refusal(503, "too many requests; ask again later"));
  }

  void add_metrics(MetricsText& text) const {
    text.counter("conclave_fleetlock_permits_given_total", "Permits that this process has given.",
                 static_cast<double>(given_));
    text.counter("conclave_fleetlock_permits_returned_total",
                 "Permits that were given back through this process.",
                 static_cast<double>(returned_));
  }

 private:
  void ask(const std::shared_ptr<Job>& job) {
    if (job->over.stop_requested()) return;
    const Rollout rollout(store_, job->call.group);
    const Result<RolloutAdmission> asked = rollout.try_acquire(request_of(job->call));
    const auto poll = [this, job, rollout, asked] {
      if (job->poll_over.stop_requested()) return answer(*job, asked);
      const RolloutWait wait{.stop = job->poll_over, .deadline = job->poll_until};
      const Result<RolloutAdmission> polled = rollout.acquire(request_of(job->call), wait);
      answer(*job, !polled && polled.error().code == Errc::cancelled ? asked : polled);
    };
    // A poll that ended before its first read would blame the store.
    const bool has_time = job->poll_until - BootClock::now() > std::chrono::milliseconds(500);
    const bool waits = asked && !asked->permit && is_worth_waiting(asked->refusal) && has_time;
    if (!waits || !polls_.run(poll)) answer(*job, asked);
    if (asked && (asked->permit || asked->refusal.reason == RolloutReason::window_closed)) {
      warn_of_own_zone(job->call.group);
    }
  }

  // Release 0.2.0 does not record the zone that "local" stands for.
  void warn_of_own_zone(const std::string& group) {
    std::unique_lock lock(mutex_);
    ZoneCheck& check = zone_checks_[group];
    if (BootClock::now() < check.next) return;
    check.next = BootClock::now() + kZoneCheckInterval;
    lock.unlock();
    const Result<RolloutTerms> terms = Rollout(store_, group).terms();
    if (!terms || !terms->local_zone.empty()) return;
    const auto windows = rollout::Windows::parse(terms->plan.windows, terms->plan.blackouts);
    if (!windows || !windows->is_local()) return;
    lock.lock();
    if (std::exchange(check.warned_revision, terms->revision) == terms->revision) return;
    lock.unlock();
    options_.log.warn(
        group +
        ": the plan does not record which time zone local is, so this bridge uses its "
        "own; name a zone such as Europe/Berlin with: conclave rollout set " +
        group + " --window");
  }

  void answer(const Job& job, const Result<RolloutAdmission>& asked) {
    if (!asked) return job.reply.send(response_to(job.call, asked.error()));
    const std::optional<RolloutPermit>& permit = asked->permit;
    if (!permit) {
      job.reply.send(response_to(job.call, asked->refusal));
      // `rollout status` does not show these hosts, and only an operator can help them.
      const RolloutReason reason = asked->refusal.reason;
      if (reason == RolloutReason::not_listed || reason == RolloutReason::no_drain_host) {
        options_.log.warn(job.call.group + ": " + job.call.host() +
                          " is refused: " + text_of(job.call, asked->refusal));
      }
      return;
    }
    if (!permit->resumed) ++given_;
    job.reply.send({});
    if (!permit->resumed)
      options_.log.inform(job.call.group + ": " + job.call.host() + " may reboot");
  }

  void release(const Job& job) {
    if (job.over.stop_requested()) return;
    const Result<bool> freed = Rollout(store_, job.call.group).release(job.call.id);
    if (!freed) return job.reply.send(response_to(job.call, freed.error()));
    if (*freed) ++returned_;
    job.reply.send({});
    if (*freed) options_.log.inform(job.call.group + ": " + job.call.host() + " is back");
  }

  Store& store_;
  const ServeOptions options_;
  std::atomic<std::uint64_t> given_ = 0;
  std::atomic<std::uint64_t> returned_ = 0;
  struct ZoneCheck {
    Instant next{};
    std::int64_t warned_revision = 0;  // of the plan
  };
  std::mutex mutex_;
  std::map<std::string, ZoneCheck> zone_checks_;  // by group; protected by mutex_
  // Apart, so that hosts which wait never hold up one that gives its permit back. A host for whose
  // long poll there is no thread is refused at once, which the protocol allows.
  http::ThreadPool polls_{256, 0};
  http::ThreadPool asks_{16, 20'000};
  http::ThreadPool releases_{16, 20'000};
};

}  // namespace

Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop) {
  const auto bound = http::Server::bind(options.listener);
  if (!bound) return bound.error();
  http::Server& server = **bound;
  Bridge bridge(store, options);
  http::Health health{false, "the store has not answered yet"};  // for the server's thread
  const auto add_metrics = [&](MetricsText& text) {
    bridge.add_metrics(text);
    text.gauge("conclave_fleetlock_reaches_store", "1 while the store answers.",
               health.serves ? 1 : 0);
  };
  Result<void> started =
      server.start(http::with_monitoring(server, {[&health] { return health; }, add_metrics},
                                         std::bind_front(&Bridge::handle, &bridge)),
                   server_refusal);
  if (started) options.log.inform("serves FleetLock on " + server.url().text());
  // Without the store no permit can be given, so /health tells whether it answers.
  for (bool answered = true; started && !stop.stop_requested();
       sleep_for(std::chrono::seconds(2), stop)) {
    const auto read =
        session::read(store, {.key = std::string(rollout::kAllRollouts)}, std::chrono::seconds(3));
    // A user who may use only some rollouts is refused this key, by a store that answers.
    const bool answers = read || read.error().reason == ErrorReason::missing_right;
    const std::string reason = answers ? "" : read.error().message;
    if (answers != std::exchange(answered, answers)) {
      options.log.warn(answers ? "the store is back" : "gives no permits: " + reason);
    }
    server.post([&health, answers, reason] { health = {answers, reason}; });
  }
  server.stop();
  return started;
}

}  // namespace conclave::fleetlock
