#include <string_view>

#include "conclave/cli/verbs/api_calls.h"

namespace conclave::cli {
namespace {

using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;

Result<std::string> disarm_all(Client& client, const PrintOptions& options) {
  Result<AlarmResponse> raised = call<api::AlarmCall>(client);
  if (!raised) return raised.error();
  AlarmResponse disarmed;
  *disarmed.mutable_header() = raised->header();
  for (const auto& alarm : raised->alarms()) {
    AlarmRequest request;
    request.set_action(AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    // Send this as a read, so that it is retried. Disarming an alarm twice is harmless.
    const auto reply = client::call<api::AlarmCall>(client, request, {}, CallKind::read);
    if (!reply) return of_store(reply.error());
    disarmed.mutable_alarms()->MergeFrom(reply->alarms());
  }
  return formatted(options, disarmed);
}

int run_alarm_list(const Arguments& arguments) {
  return call_and_print<api::AlarmCall>(arguments, AlarmRequest());
}

int run_alarm_disarm(const Arguments& arguments) {
  return print_response(arguments, disarm_all);
}

constexpr std::string_view kAlarmDetails =
    "There are two alarms:\n"
    "  NOSPACE  The store has reached its quota. Reads, deletes and compactions work, but puts "
    "and new leases are refused. conclaved clears this alarm when a tenth of the quota is free "
    "again. On etcd, you have to clear it.\n"
    "  CORRUPT  A member's data is damaged. All writes are refused.";

constexpr Verb kAlarmVerbs[] = {
    {.name = "alarm list",
     .summary = "list the alarms that keep the store from taking writes",
     .details = kAlarmDetails,
     .example = "  conclave alarm list",
     .run = run_alarm_list},
    {.name = "alarm disarm",
     .summary = "clear all alarms",
     .details = kAlarmDetails,
     .example = "  conclave compaction 1000 --physical && conclave defrag --cluster && conclave "
                "alarm disarm",
     .run = run_alarm_disarm},
};

}  // namespace

extern constexpr VerbTable kAlarmTable = kAlarmVerbs;

}  // namespace conclave::cli
