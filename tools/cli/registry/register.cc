#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/base/os/this_machine.h"
#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/check_flags.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/registry/summary.h"
#include "conclave/runner/policies/registration.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

constexpr TextFlag kRegisterIdFlag{"id", ValueKind::key_part};
constexpr NumberFlag kRegisterWeightFlag{"weight"};
constexpr TextFlag kRegisterZoneFlag{"zone", ValueKind::key_part};
constexpr TextFlag kRegisterVersionFlag{"version"};
constexpr DurationFlag kRegisterDrainFlag{"drain"};

// Validates the flags here, because errors of OtherForms::check() would name fields, not flags.
Result<void> check_forms(const OtherForms& forms) {
  if (!forms.go_naming_prefix.empty()) {
    if (auto good = session::check_part("--go-naming", forms.go_naming_prefix); !good) return good;
  }
  if (forms.check()) return {};
  return usage_error("--skydns must be a name such as example.internal, not " +
                     forms.skydns_domain);
}

Result<Instance> instance_of(const Arguments& arguments) {
  auto metadata = arguments.pairs(kMetaFlag);
  if (!metadata) return metadata.error();
  const Result<std::string> address =
      with_own_host(arguments.operands.at(1), endpoints_of(arguments));
  if (!address) return address.error();
  if (*address != arguments.operands[1] && !arguments.get(kQuietFlag))
    say("using the address " + *address);
  Instance instance;
  instance.service = arguments.operands.at(0);
  instance.id = arguments.has(kRegisterIdFlag) ? arguments.get(kRegisterIdFlag) : *address;
  instance.address = *address;
  instance.weight = arguments.get(kRegisterWeightFlag);
  instance.zone = arguments.get(kRegisterZoneFlag);
  instance.version = arguments.get(kRegisterVersionFlag);
  instance.metadata = std::move(*metadata);
  instance.tags = tags_of(arguments);
  if (Result<void> good = instance.check(); !good) return good.error();
  return instance;
}

Result<runner::RegistrationRequest> registration_request(const Arguments& arguments) {
  const auto instance = instance_of(arguments);
  if (!instance) return instance.error();
  const OtherForms forms{arguments.get(kGoNamingFlag), arguments.get(kSkydnsFlag)};
  if (const auto good = check_forms(forms); !good) return good.error();
  if (const auto good = runner::check_reachable(instance->address); !good) return good.error();
  const auto check = check_options(arguments);
  if (!check) return check.error();
  runner::RegistrationRequest request{*instance, forms, *check, arguments.get(kRegisterDrainFlag)};
  request.checks_address = !arguments.has(kCheckFlag);
  if (arguments.get(kCheckFlag) == std::vector<std::string>{"true"}) request.check.checks.clear();
  return request;
}

int run_register(const Arguments& arguments) {
  const auto request = registration_request(arguments);
  if (!request) return fail(request.error());
  const auto options = supervisor_options(arguments);
  if (!options) return fail(options.error());
  return finish(arguments, runner::run_registered(*options, *request));
}

constexpr Flag kRegisterFlags[] = {
    {kRegisterIdFlag,
     {.help = "the instance's name, which should survive restarts (default: ADDRESS)"}},
    {kRegisterWeightFlag,
     {.fallback = "100", .help = "the instance's share of the requests, from 0 to 256"}},
    {kRegisterZoneFlag, {.help = "the instance's zone, such as its rack"}},
    {kRegisterVersionFlag, {.help = "the version of the instance's software"}},
    {kMetaFlag,
     {.help = "metadata that clients can read: NAME=VALUE,…; a value may have commas, but write "
              "\\, before a text with ="}},
    {kTagFlag, {.help = "a label by which clients can select the instance; may be repeated"}},
    {kRegisterDrainFlag,
     {.fallback = "3s",
      .help = "how long the instance may finish its requests before COMMAND gets the signal"}},
    {kTtlFlag,
     {.fallback = "10",
      .help = "if conclave dies, the instance is removed after this time; at most 8760h"}},
    {kGoNamingFlag,
     {.help =
          "also register the instance for grpc-go's etcd resolver, under the key TEXT/SERVICE/ID"}},
    {kSkydnsFlag,
     {.help = "also register the instance for CoreDNS's etcd plugin, in this domain, such as "
              "example.internal"}},
    {kQuietFlag, {.letter = 'q', .help = "print nothing but errors"}},
};

constexpr auto kRegisterAndCheckFlags = concatenated(kRegisterFlags, kCheckFlags);

constexpr std::string_view kRegisterDetails =
    "Runs COMMAND, and lists it as an instance of SERVICE. ADDRESS is the HOST:PORT at which "
    "clients reach it. With :PORT alone, HOST is this host's address on the way to the cluster. "
    "To register a process that something else has started, leave COMMAND out. The instance "
    "then stays listed until conclave gets a signal.\n"
    "\n"
    "The instance gets requests only while its check passes. Without --check, ADDRESS must accept "
    "a TCP connection, or its port must be bound for UDP on this machine. If the address does "
    "not answer this machine, as behind NAT, a local server with the same port is enough. "
    "--check true checks nothing.\n"
    "\n"
    "On SIGTERM or SIGINT, the instance drains: it gets no new requests, and COMMAND has the "
    "time of --drain to finish those that it has. Then conclave passes the signal on to "
    "COMMAND. A second signal is passed on at once. SIGHUP, SIGUSR1 and SIGUSR2 are passed on "
    "without a drain.\n"
    "\n"
    "When COMMAND exits, the instance is removed, and conclave exits with the same status or "
    "signal. COMMAND keeps running while the cluster is unreachable.\n"
    "\n"
    "--drain should be longer than the time for which clients cache an answer. That is 2 s "
    "for `conclave dns`, and 30 s for CoreDNS (--skydns).\n"
    "\n"
    "COMMAND finds CONCLAVE_SERVICE, CONCLAVE_INSTANCE_ID and CONCLAVE_INSTANCE_ADDRESS in "
    "its environment.";

constexpr Verb kRegisterVerbs[] = {
    {.name = "register",
     .operands = "SERVICE ADDRESS",
     .operand_kinds = {ValueKind::key_part, ValueKind::word},
     .takes_command = true,
     .summary = "run a process of a service, and announce it to the service's clients",
     .details = kRegisterDetails,
     .example = "  conclave register web :8080 -- ./serve --port 8080\n"
                "  conclave register db 10.0.0.9:5432 --check pg_isready",
     .flags = kRegisterAndCheckFlags,
     .recipe = &kServiceRecipe,
     .run = run_register},
};

}  // namespace

extern constexpr VerbTable kRegisterTable = kRegisterVerbs;

}  // namespace conclave::cli
