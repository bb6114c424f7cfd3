#include "conclave/front/pages/health_page.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "conclave/api/calls.h"
#include "conclave/api/stall.h"
#include "conclave/base/printing.h"
#include "conclave/base/text/split.h"
#include "conclave/front/calls/question.h"
#include "conclave/front/json/json_message.h"

namespace conclave::front {
namespace {

struct Probe {
  std::string_view path;
  std::vector<Check> checks;
};

const std::array<Probe, 2>& probes() {
  static const std::array<Probe, 2> kProbes{{
      {"/livez", {Check::serializable_read}},
      {"/readyz",
       {Check::non_learner, Check::data_corruption, Check::serializable_read,
        Check::linearizable_read, Check::cluster_joined}},
  }};
  return kProbes;
}

bool has_parameter(std::string_view query, std::string_view parameter) {
  while (!query.empty()) {
    if (take_until(query, '&') == parameter) return true;
  }
  return false;
}

bool is_excluded(std::string_view query, std::string_view name) {
  return has_parameter(query, "exclude=" + std::string(name));
}

bool is_verbose(std::string_view query) {
  return has_parameter(query, "verbose") || has_parameter(query, "verbose=true");
}

// The probe that a path names, and the single check if the path ends with its name.
struct Asked {
  const Probe* probe = nullptr;
  std::optional<Check> check{};
};

Asked asked_by(std::string_view path) {
  for (const Probe& probe : probes()) {
    if (path == probe.path) return {&probe};
    for (const Check check : probe.checks) {
      if (path == std::string(probe.path) + "/" + std::string(enumerator_name(check))) {
        return {&probe, check};
      }
    }
  }
  return {};
}

}  // namespace

void HealthPage::on_end() {
  const auto answered = [self = shared_from_this()](api::Reply<void> reply,
                                                    const etcdserverpb::StatusResponse& status) {
    self->status_ = status;
    // A member that refuses Status is about to end or has failed, and also refuses all reads.
    if (!reply) self->status_.add_errors(std::string(api::text_of(reply.error()).text));
    self->check_next();
  };
  ask<api::StatusCall>(calls_, {}, answered);
}

void HealthPage::check_next() {
  while (failures_.size() < checks_.size()) {
    // /health names only the first failure, and a further check may take seconds.
    if (path_ == "/health" && !failures_.empty() && !failures_.back().empty()) break;
    const Check check = checks_[failures_.size()];
    if (check == Check::serializable_read) return read(true);
    std::string failure = failure_of(check);
    if (check == Check::linearizable_read && failure.empty()) return read(false);
    failures_.push_back(std::move(failure));
  }
  path_ == "/health" ? answer_health() : answer_probe();
}

void HealthPage::read(bool is_serializable) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  request.set_keys_only(true);
  request.set_limit(1);
  request.set_serializable(is_serializable);
  ask<api::RangeCall>(
      calls_, std::move(request),
      [self = shared_from_this()](api::Reply<void> reply, const etcdserverpb::RangeResponse&) {
        // A restart would not help a member that is still waiting for the others or their data.
        if (reply == api::Refusal::no_leader && self->path_.starts_with("/livez") &&
            !self->calls_->handler.why_not_joined().empty()) {
          reply = {};
        }
        self->failures_.push_back(
            reply ? "" : "RANGE ERROR:" + std::string(api::text_of(reply.error()).text));
        self->check_next();
      });
}

std::string HealthPage::failure_of(Check check) const {
  const auto has_alarm = [this](std::string_view name) {
    return std::any_of(status_.errors().begin(), status_.errors().end(),
                       [name](const std::string& error) { return error.contains(name); });
  };
  switch (check) {
    case Check::leader:
      return status_.leader() == 0 ? "RAFT NO LEADER" : "";
    case Check::no_space:
      return has_alarm("alarm:NOSPACE") ? "ALARM NOSPACE" : "";
    case Check::data_corruption:
      return has_alarm("alarm:CORRUPT") ? "ALARM CORRUPT" : "";
    case Check::non_learner:
      return status_.islearner() ? "not supported for learner" : "";
    case Check::linearizable_read:
      if (const auto stall = api::stall_in(status_); !stall.empty()) return std::string(stall);
      return calls_->handler.has_leader() ? "" : "RANGE ERROR:etcdserver: no leader";
    case Check::cluster_joined:
      return calls_->handler.why_not_joined();
    default:
      return "";
  }
}

bool HealthPage::has(std::string_view path) {
  return path == "/health" || asked_by(path).probe != nullptr;
}

std::vector<Check> HealthPage::probe_checks() const {
  const Asked asked = asked_by(path_);
  std::vector<Check> checks = asked.check ? std::vector{*asked.check} : asked.probe->checks;
  std::erase_if(checks,
                [this](Check check) { return is_excluded(query_, enumerator_name(check)); });
  return checks;
}

std::vector<Check> HealthPage::health_checks() const {
  std::vector<Check> checks;
  if (!is_excluded(query_, "NOSPACE")) checks.push_back(Check::no_space);
  if (!is_excluded(query_, "CORRUPT")) checks.push_back(Check::data_corruption);
  // With this parameter the response is about this member alone, whether or not there is a leader.
  const bool is_alone = has_parameter(query_, "serializable=true");
  if (!is_alone) checks.push_back(Check::leader);
  checks.push_back(is_alone ? Check::serializable_read : Check::linearizable_read);
  return checks;
}

void HealthPage::answer_health() {
  const auto failed =
      std::ranges::find_if(failures_, [](const std::string& failure) { return !failure.empty(); });
  const bool is_fine = failed == failures_.end();
  ++(is_fine ? calls_->counts.found_healthy : calls_->counts.found_unhealthy);
  answer(is_fine ? "200" : "503", kPlainText,
         std::string(R"({"health":")") + (is_fine ? "true" : "false") + R"(","reason":)" +
             quoted_json(is_fine ? "" : *failed) + "}");
}

void HealthPage::answer_probe() {
  std::string lines;
  bool is_fine = true;
  for (std::size_t i = 0; i < checks_.size(); ++i) {
    const std::string name(enumerator_name(checks_[i]));
    const std::string& failure = failures_[i];
    is_fine = is_fine && failure.empty();
    // etcd does not have this check, so a member that passes it gives exactly etcd's text.
    if (checks_[i] == Check::cluster_joined && failure.empty()) continue;
    lines += failure.empty() ? "[+]" + name + " ok\n" : "[-]" + name + " failed: " + failure + "\n";
  }
  if (is_fine && !is_verbose(query_)) lines.clear();
  answer(is_fine ? "200" : "503", kPlainText, lines + (is_fine ? "ok\n" : "failed\n"));
}

}  // namespace conclave::front
