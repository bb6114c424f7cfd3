#include <span>
#include <string_view>

#include "conclave/cli/verbs/context.h"

namespace conclave::cli {
namespace {

using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;

Result<AlarmResponse> ask(Client& client, const Arguments& arguments, const AlarmRequest& request) {
  // A retry is harmless: disarming an alarm twice has the effect of once.
  return call<AlarmResponse>(client, arguments, "/etcdserverpb.Maintenance/Alarm", request,
                             CallKind::read);
}

Result<AlarmResponse> disarm_all(Client& client, const Arguments& arguments) {
  Result<AlarmResponse> raised = ask(client, arguments, AlarmRequest());
  if (!raised) return raised.error();
  AlarmResponse disarmed;
  *disarmed.mutable_header() = raised->header();
  for (const auto& alarm : raised->alarms()) {
    AlarmRequest request;
    request.set_action(AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    const Result<AlarmResponse> reply = ask(client, arguments, request);
    if (!reply) return reply.error();
    disarmed.mutable_alarms()->MergeFrom(reply->alarms());
  }
  return disarmed;
}

template <class Ask>
int run_and_print(const Arguments& arguments, Ask ask_store) {
  auto printer = printer_of(arguments);
  if (!printer) return fail(printer.error());
  auto client = connect(arguments);
  if (!client) return fail(client.error());
  const Result<AlarmResponse> reply = ask_store(*client);
  if (!reply) return fail(reply.error());
  return print((*printer)->alarms(*reply));
}

int run_alarm_list(const Arguments& arguments) {
  return run_and_print(arguments,
                       [&](Client& client) { return ask(client, arguments, AlarmRequest()); });
}

int run_alarm_disarm(const Arguments& arguments) {
  return run_and_print(arguments, [&](Client& client) { return disarm_all(client, arguments); });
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

std::span<const Verb> alarm_verbs() {
  return kAlarmVerbs;
}

}  // namespace conclave::cli
