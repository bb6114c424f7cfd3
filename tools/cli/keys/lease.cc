#include <chrono>
#include <cstdio>
#include <optional>

#include "conclave/cli/verbs/api_calls.h"
#include "conclave/client/keep_alive.h"
#include "conclave/runner/exit_status.h"

namespace conclave::cli {
namespace {

constexpr BooleanFlag kKeysFlag{"keys"};
constexpr BooleanFlag kKeepAliveOnceFlag{"once"};

Result<std::int64_t> lease_operand(const Arguments& arguments) {
  const std::string& text = arguments.operands.at(0);
  const auto lease = parse_lease(text);
  if (lease) return *lease;
  return usage_error("LEASE is a hexadecimal lease id, not \"" + text + "\"");
}

etcdserverpb::LeaseKeepAliveResponse reply_of(std::int64_t lease, const Renewal& renewal) {
  etcdserverpb::LeaseKeepAliveResponse reply;
  reply.set_id(lease);
  reply.set_ttl(std::chrono::duration_cast<std::chrono::seconds>(renewal.ttl).count());
  fill(*reply.mutable_header(), renewal.header);
  return reply;
}

int run_lease_grant(const Arguments& arguments) {
  const std::string& text = arguments.operands.at(0);
  const auto ttl_s = parse_number(text);
  if (!ttl_s) {
    return fail(usage_error("TTL is a number of seconds, not \"" + text + "\""));
  }
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(*ttl_s);
  return call_and_print<api::LeaseGrantCall>(arguments, request);
}

int run_lease_revoke(const Arguments& arguments) {
  const auto lease = lease_operand(arguments);
  if (!lease) return fail(lease.error());
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(*lease);
  return call_and_print<api::LeaseRevokeCall>(arguments, request, *lease);
}

int run_lease_timetolive(const Arguments& arguments) {
  const auto lease = lease_operand(arguments);
  if (!lease) return fail(lease.error());
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(*lease);
  request.set_keys(arguments.get(kKeysFlag));
  return call_and_print<api::LeaseTimeToLiveCall>(arguments, request, request.keys());
}

int run_lease_list(const Arguments& arguments) {
  return call_and_print<api::LeaseLeasesCall>(arguments, etcdserverpb::LeaseLeasesRequest());
}

int run_lease_keep_alive(const Arguments& arguments) {
  const auto lease = lease_operand(arguments);
  if (!lease) return fail(lease.error());
  return with_client(arguments, [&](Client& client, const PrintOptions& options) {
    const bool once = arguments.get(kKeepAliveOnceFlag);
    std::optional<int> status;  // the exit status from printing the last renewal
    const Result<void> kept = client::keep_alive(
        client, *lease, arguments.get(kCommandTimeoutFlag), [&](const Renewal& renewal) {
          status = print(formatted(options, reply_of(*lease, renewal)));
          return status == 0 && !once;
        });
    if (kept) return status.value_or(0);
    if (kept.error().code != Errc::not_found || !status) return fail(of_store(kept.error()));
    std::printf("lease %016lx expired or revoked.\n", static_cast<unsigned long>(*lease));
    return static_cast<int>(ExitStatus::success);
  });
}

constexpr Flag kTimeToLiveFlags[] = {{kKeysFlag, {.help = "also list its keys"}}};

constexpr Flag kKeepAliveFlags[] = {{kKeepAliveOnceFlag, {.help = "renew once and exit"}}};

constexpr Verb kLeaseVerbs[] = {
    {.name = "lease grant",
     .operands = "TTL",
     .operand_kinds = {ValueKind::seconds},
     .summary = "grant a lease of TTL seconds",
     .example = "  conclave lease grant 60\n"
                "  conclave lease grant 60 -w json | jq -r .ID_hex",
     .run = run_lease_grant},
    {.name = "lease revoke",
     .operands = "LEASE",
     .operand_kinds = {ValueKind::word},
     .summary = "revoke a lease and delete its keys",
     .example = "  conclave lease revoke 6b93a1f9141d7112",
     .run = run_lease_revoke},
    {.name = "lease timetolive",
     .operands = "LEASE",
     .operand_kinds = {ValueKind::word},
     .summary = "show the remaining time of a lease",
     .example = "  conclave lease timetolive 6b93a1f9141d7112 --keys",
     .flags = kTimeToLiveFlags,
     .run = run_lease_timetolive},
    {.name = "lease list",
     .summary = "list all leases",
     .example = "  conclave lease list",
     .run = run_lease_list},
    {.name = "lease keep-alive",
     .operands = "LEASE",
     .operand_kinds = {ValueKind::word},
     .summary = "renew a lease until interrupted",
     .example = "  conclave lease keep-alive 6b93a1f9141d7112",
     .flags = kKeepAliveFlags,
     .run = run_lease_keep_alive},
};

}  // namespace

extern constexpr VerbTable kLeaseTable = kLeaseVerbs;

}  // namespace conclave::cli
