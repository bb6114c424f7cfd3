#include "conclave/catalog/agent/front.h"

#include <chrono>
#include <optional>

#include "conclave/catalog/agent/routes.h"
#include "conclave/catalog/entries.h"

namespace conclave::catalog {
namespace {

constexpr Duration kShownWaitMax = std::chrono::seconds(2);

// Consul's Go client rejects a query's response if these headers are missing.
http::Response with_query_headers(http::Response response) {
  return std::move(response)
      .with_header("X-Consul-Index", "1")
      .with_header("X-Consul-KnownLeader", "false")
      .with_header("X-Consul-LastContact", "0");
}

}  // namespace

bool AgentFront::handle(const http::Request& request, const http::Reply& reply) {
  if (!is_agent_path(request.path)) return !view_ && handle_before_view(request, reply);
  if (std::optional<http::Response> refusal = refuse_stranger(request, options_.token)) {
    refusals_.add(BootClock::now(), request, *refusal);
    reply.send(*std::move(refusal));
    return true;
  }
  driver_.post([this, request, reply](Agent& agent, Instant now) {
    AgentResponse answer = answer_agent(agent, now, request);
    if (answer.change) {
      return server_.post(
          [this, waiter = Waiter{*std::move(answer.change), reply}] { await(waiter); });
    }
    // Log only bad requests. Other statuses, as for an unknown instance, are normal responses.
    if (const int status = answer.response.status;
        status == 400 || status == 405 || status == 501) {
      refusals_.add(now, request, answer.response);
    }
    const bool is_query = request.method == "GET";
    reply.send(is_query ? with_query_headers(std::move(answer.response))
                        : std::move(answer.response));
  });
  return true;
}

// A Spring application reads keys when it starts, and its health page asks for the Raft leader.
// Neither may fail because the store is unreachable.
bool AgentFront::handle_before_view(const http::Request& request, const http::Reply& reply) {
  if (request.method != "GET") return false;
  if (request.path == "/v1/status/leader") {
    reply.send(http::json_response(200, http::Body::of(fixed_response(Route::leader, {}))));
  } else if (request.path.starts_with("/v1/kv/")) {
    reply.send(with_query_headers(http::text_response(404, "conclave catalog serves no keys")));
  } else {
    return false;
  }
  return true;
}

void AgentFront::await(Waiter waiter) {
  if (is_cut_off_ || is_shown(waiter.instance)) return release(waiter);
  const std::uint64_t number = ++last_waiter_;
  waiter.reply.on_gone([this, number] { waiters_.erase(number); });
  waiter.reply.after(kShownWaitMax, [this, number] {
    if (const auto due = waiters_.extract(number)) release(due.mapped());
  });
  waiters_.emplace(number, std::move(waiter));
}

void AgentFront::show(std::shared_ptr<const DirectoryView> view, bool is_cut_off) {
  view_ = std::move(view);
  is_cut_off_ = is_cut_off;
  std::erase_if(waiters_, [this](const auto& one) {
    const bool is_due = is_shown(one.second.instance);
    if (is_due) release(one.second);
    return is_due;
  });
}

bool AgentFront::is_shown(const Instance& instance) const {
  const InstancePointer known = view_->service(instance.service)->find(instance.id);
  if (!known || known->missing) return false;
  const Instance& shown = known->instance;
  // Accept any status for a starting instance, because it may be up by now.
  const bool has_status = known->decided || shown.status == instance.status ||
                          instance.status == InstanceStatus::starting;
  return has_status && shown.metadata == instance.metadata && shown.tags == instance.tags;
}

void AgentFront::release(const Waiter& waiter) const {
  if (waiter.instance.status != InstanceStatus::draining || options_.drain.count() == 0) {
    return waiter.reply.send({});
  }
  waiter.reply.after(options_.drain, [reply = waiter.reply] { reply.send({}); });
}

}  // namespace conclave::catalog
