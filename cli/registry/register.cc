#include <string>
#include <utility>

#include "conclave/cli/turns/supervised.h"
#include "conclave/cli/verbs/check_flags.h"
#include "conclave/cli/verbs/selector_flags.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/runner/policies/registration.h"

namespace conclave::cli {
namespace {

// Errors of the library begin with the option's field, for which this puts the user's flag.
Result<void> check_forms(const OtherForms& forms) {
  const auto check = [](const OtherForms& one, const std::string& flag) -> Result<void> {
    const Result<void> good = one.check();
    if (good) return {};
    Error error = good.error();
    error.message.replace(0, error.message.find(' '), flag);
    return error;
  };
  const Result<void> good = check({forms.go_naming_prefix, ""}, "--go-naming");
  return good ? check({"", forms.skydns_domain}, "--skydns") : good;
}

Result<Instance> instance_of(const Arguments& arguments) {
  auto metadata = arguments.pairs("meta");
  if (!metadata) return metadata.error();
  const std::string& address = arguments.operands.at(1);
  Instance instance;
  instance.service = arguments.operands.at(0);
  instance.id = arguments.has("id") ? arguments.text("id") : address;
  instance.address = address;
  instance.status = arguments.has("check") ? InstanceStatus::starting : InstanceStatus::up;
  instance.weight = arguments.number("weight");
  instance.zone = arguments.text("zone");
  instance.version = arguments.text("version");
  instance.metadata = std::move(*metadata);
  instance.tags = tags_of(arguments);
  if (Result<void> good = instance.check(); !good) return good.error();
  return instance;
}

Result<runner::RegistrationRequest> registration_request(const Arguments& arguments) {
  const auto instance = instance_of(arguments);
  if (!instance) return instance.error();
  const OtherForms forms{arguments.text("go-naming"), arguments.text("skydns")};
  if (const auto good = check_forms(forms); !good) return good.error();
  const auto check = check_options(arguments);
  if (!check) return check.error();
  return runner::RegistrationRequest{*instance, forms, *check, arguments.duration("drain")};
}

}  // namespace

int run_register(const Invocation& invocation) {
  const auto request = registration_request(invocation.arguments);
  if (!request) return fail(request.error());
  const auto options = supervisor_options(invocation);
  if (!options) return fail(options.error());
  return finish(invocation.arguments, runner::run_registered(*options, *request));
}

}  // namespace conclave::cli
