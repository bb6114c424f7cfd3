#include "conclave/fleetlock/bridge.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>

#include <nlohmann/json.hpp>

#include "conclave/base/os/stop.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/base/text/text.h"
#include "conclave/http/refusal_log.h"
#include "conclave/http/thread_pool.h"
#include "conclave/machine/actions.h"
#include "conclave/rollout/rollout.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/session/store_calls.h"

namespace conclave::fleetlock {
namespace {

constexpr std::chrono::seconds kResponseTimeMax(24);

// A FleetLock request, in the terms of a rollout. A successful response is 200 with no body. Any
// other response has the body {"kind": a fixed word, "value": a message}.

struct Call {
  enum class Kind : std::uint8_t {
    pre_reboot,    // acquire the permit, or confirm that this id holds it
    steady_state,  // release the permit, if this id holds it
  };
  Kind kind = Kind::pre_reboot;
  std::string id{};
  std::string group{};    // the rollout's name
  std::string zone{};     // from a base URL that ends in /zone/NAME/; the protocol has none
  std::string address{};  // the client's IP address

  // Returns "ID (ADDRESS)" for messages, because Zincati's ids are unreadable hashes.
  std::string host() const { return address.empty() ? id : formatted("{} ({})", id, address); }
};

// Returns the member `name` of `object`, or "" if the member is absent or not a string.
std::string text_in(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

http::Response error_response(int status, std::string_view kind, std::string_view value) {
  return http::json_object_response(status,
                                    {{"kind", std::string(kind)}, {"value", std::string(value)}});
}

http::Response unknown_group(const Call& call) {
  return error_response(400, "unknown_group",
                        formatted("the group {} has no plan; to make one, run {}", call.group,
                                  advised_command("rollout start", {call.group})));
}

// Parses a request. For a malformed request, returns the error response to send.
Result<Call, http::Response> read_call(const http::Request& request) {
  constexpr std::string_view kZone = "/zone/";
  Call call{.address = request.peer_ip};
  // Some clients append "/v1/…" to a base URL that ends with a slash.
  std::string single_slashes;
  std::ranges::unique_copy(request.path, std::back_inserter(single_slashes),
                           [](char one, char next) { return one == '/' && next == '/'; });
  std::string_view path = single_slashes;
  if (const std::size_t end = path.rfind("/v1/");
      path.starts_with(kZone) && end != std::string_view::npos && end > kZone.size()) {
    call.zone = path.substr(kZone.size(), end - kZone.size());
    path.remove_prefix(end);
  }
  if (path == "/v1/steady-state") {
    call.kind = Call::Kind::steady_state;
  } else if (path != "/v1/pre-reboot") {
    return error_response(404, "not_found",
                          "the paths are /v1/pre-reboot and /v1/steady-state; a base URL with a "
                          "zone ends in /zone/NAME/, with the last slash");
  }
  if (request.method != "POST") {
    return error_response(405, "method_not_allowed", "the method is POST")
        .with_header("Allow", "POST");
  }
  if (request.header("fleet-lock-protocol") != "true") {
    return error_response(400, "missing_header", "the header fleet-lock-protocol must be true");
  }
  // Zincati sends no Content-Type.
  const auto body = nlohmann::json::parse(request.body, nullptr, /*allow_exceptions=*/false);
  const auto parameters = body.find("client_params");
  if (parameters == body.end() || !parameters->is_object()) {
    return error_response(400, "decode_error",
                          R"(the body is JSON in UTF-8: {"client_params":{"id":…,"group":…}})");
  }
  call.id = text_in(*parameters, "id");
  call.group = text_in(*parameters, "group");
  if (call.id.empty()) {
    return error_response(400, "invalid_client_identity", "id must be a text that is not empty");
  }
  if (!is_group(call.group)) {
    return error_response(400, "invalid_client_identity",
                          "group must be a text of letters, digits, \".\" and \"-\"");
  }
  return call;
}

// Returns the reason for the refusal, worded for a FleetLock host.
std::string text_of(const Call& call, const RolloutRefusal& refusal) {
  if (refusal.reason != RolloutReason::no_drain_host) return refusal.text;
  return formatted(
      "the plan of {} has --keep-up, which FleetLock hosts cannot honor, because they cannot be "
      "drained; remove it with: {}",
      call.group, advised_command("rollout set", {call.group}, {{"--keep-up", "none"}}));
}

http::Response response_to(const Call& call, const RolloutRefusal& refusal) {
  if (refusal.reason == RolloutReason::no_plan) return unknown_group(call);
  return error_response(refusal.is_final() ? 409 : 423, name_of(refusal.reason),
                        text_of(call, refusal));
}

http::Response response_to(const Call& call, const Error& error) {
  if (error.code == Errc::not_found) return unknown_group(call);
  if (error.code == Errc::invalid_argument) {
    return error_response(400, "invalid_client_identity", error.message);
  }
  if (error.code == Errc::unknown_outcome) {
    return error_response(503, "unknown_outcome", error.message);
  }
  if (machine::is_store_full(error)) return error_response(503, "store_full", error.message);
  if (machine::is_transient(error.code) || error.code == Errc::resource_exhausted) {
    return error_response(503, "unavailable", error.message);
  }
  return error_response(500, "internal_error", error.message);
}

// Builds the FleetLock response for a request that the HTTP server itself refuses.
http::Response server_refusal(int status, std::string_view why) {
  const char* const own_fault = status == 503 ? "unavailable" : "internal_error";
  return error_response(status, status == 500 || status == 503 ? own_fault : "bad_request", why);
}

// Whether the refusal would end when another host finishes its reboot. A long poll rarely helps if
// an operator has stopped the rollout or the window is closed.
bool is_worth_waiting(const RolloutRefusal& refusal) {
  return refusal.reason == RolloutReason::full || refusal.reason == RolloutReason::zone_full ||
         refusal.reason == RolloutReason::queued;
}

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
  std::stop_token over;       // fires when nobody waits for the response any more
  std::stop_token poll_over;  // fires with `over`, or when the client half-closes
};

// Serves FleetLock from standing rollouts. Each request reads the store; nothing is cached.
//
// If a client disconnects just as its permit is granted, its id keeps the permit for the next
// request. Releasing the permit would be wrong if the host has asked another bridge meanwhile.
//
// Call handle() on the server's thread. Stop the server before destroying the Bridge. The
// destructor waits for the store calls that are in flight.
class Bridge {
 public:
  Bridge(Store& store, ServeOptions options) : store_(store), options_(std::move(options)) {}

  void handle(const http::Request& request, const http::Reply& reply) {
    Result<Call, http::Response> call = read_call(request);
    if (!call) return reply.send(std::move(call).error());
    const auto& groups = options_.groups;
    if (!std::ranges::contains(groups, call->group)) {
      const std::string why = "the group " + call->group + " is not in --groups";
      options_.log.warn(call->host() + " is refused: " + why);
      return reply.send(error_response(400, "unknown_group", why));
    }
    std::stop_source over;
    std::stop_source poll_over;
    auto end = [over, poll_over]() mutable {
      over.request_stop();
      poll_over.request_stop();
    };
    reply.on_gone(end);
    // A client that half-closes gets a response, but no long poll. The client may be gone, and
    // would then hold a permit without knowing.
    reply.on_half_close([poll_over]() mutable { poll_over.request_stop(); });
    reply.after(kResponseTimeMax, [end, reply]() mutable {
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
    // Skip a very short long poll, whose timeout would wrongly be reported as a store outage.
    const bool has_time = job->poll_until - BootClock::now() > std::chrono::milliseconds(500);
    const bool waits = asked && !asked->permit && is_worth_waiting(asked->refusal) && has_time;
    if (!waits || !polls_.run(poll)) answer(*job, asked);
  }

  void answer(const Job& job, const Result<RolloutAdmission>& asked) {
    if (!asked) return job.reply.send(response_to(job.call, asked.error()));
    const std::optional<RolloutPermit>& permit = asked->permit;
    if (!permit) {
      job.reply.send(response_to(job.call, asked->refusal));
      // Log these hosts: `rollout status` omits them, and only an operator can admit them.
      const RolloutReason reason = asked->refusal.reason;
      if (reason == RolloutReason::not_listed || reason == RolloutReason::no_drain_host) {
        options_.log.warn(formatted("{}: {} is refused: {}", job.call.group, job.call.host(),
                                    text_of(job.call, asked->refusal)));
      }
      return;
    }
    if (!permit->resumed) ++given_;
    job.reply.send({});
    if (!permit->resumed)
      options_.log.inform(formatted("{}: {} may reboot", job.call.group, job.call.host()));
  }

  void release(const Job& job) {
    if (job.over.stop_requested()) return;
    const Result<bool> freed = Rollout(store_, job.call.group).release(job.call.id);
    if (!freed) return job.reply.send(response_to(job.call, freed.error()));
    if (*freed) ++returned_;
    job.reply.send({});
    if (*freed) options_.log.inform(formatted("{}: {} is back", job.call.group, job.call.host()));
  }

  Store& store_;
  const ServeOptions options_;
  std::atomic<std::uint64_t> given_ = 0;
  std::atomic<std::uint64_t> returned_ = 0;
  // The pools are separate, so that waiting hosts never delay a release. If no thread is free for a
  // long poll, the host is refused at once, which the protocol allows.
  http::ThreadPool polls_{256, 0};
  http::ThreadPool asks_{16, 20'000};
  http::ThreadPool releases_{16, 20'000};
};

}  // namespace

bool is_group(std::string_view name) {
  return !name.empty() && is_alphanumeric_or(name, ".-");
}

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
  http::RefusalLog refusals(options.log.warn);
  const auto handle = [&](const http::Request& request, const http::Reply& reply) {
    if (!http::is_stranger(options.listener, request.peer_ip)) return bridge.handle(request, reply);
    refusals.add(BootClock::now(), "a request from " + request.peer_ip, http::kStrangerRefusal);
    reply.send(error_response(403, "forbidden", http::kStrangerRefusal));
  };
  Result<void> started = server.start(
      http::with_monitoring(server, {[&health] { return health; }, add_metrics}, handle),
      server_refusal);
  if (started) options.log.inform("serves FleetLock on " + server.url().text());
  // Permits need the store, so /health reports whether the store responds.
  for (bool answered = true; started && !stop.stop_requested();
       sleep_for(std::chrono::seconds(2), stop)) {
    const auto read =
        session::read(store, {.key = std::string(roots::kRollouts)}, std::chrono::seconds(3));
    // A user who is limited to some rollouts may not read this key, but the store has responded.
    const bool responses = read || read.error().reason == ErrorReason::missing_right;
    const std::string reason = responses ? "" : read.error().message;
    if (responses != std::exchange(answered, responses)) {
      options.log.warn(responses ? "the cluster is reachable again"
                                 : "gives no permits: " + reason);
    }
    server.post([&health, responses, reason] { health = {responses, reason}; });
  }
  server.stop();
  return started;
}

}  // namespace conclave::fleetlock
