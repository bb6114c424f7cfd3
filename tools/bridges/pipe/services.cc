#include "conclave/pipe/services.h"

#include <chrono>
#include <utility>

#include "conclave/machine/actions.h"

namespace conclave::pipe_bridge {
namespace {

DirectoryOptions directory_options_of(const Call& call, Request& request) {
  DirectoryOptions options{.service = call.name};
  options.selector = {.tags = request.texts("tags"),
                      .metadata = request.named_texts("metadata"),
                      .zone = request.text("zone").value_or(""),
                      .version = request.text("version").value_or("")};
  if (const std::optional<Duration> keep_for = request.duration("keep_missing_ms"))
    options.keep_for = std::chrono::ceil<std::chrono::milliseconds>(*keep_for);
  return options;
}

Json json_of_instance(const Instance& instance) {
  return {{"id", instance.id},     {"address", instance.address}, {"weight", instance.weight},
          {"zone", instance.zone}, {"version", instance.version}, {"metadata", instance.metadata},
          {"tags", instance.tags}};
}

}  // namespace

Result<void> Services::instances(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const DirectoryOptions options = directory_options_of(call, request);
  const std::optional<std::string> seen = request.text("seen");
  if (Result<void> good = request.check(); !good) return good;
  with_directory(call, options, seen.has_value(),
                 [this, call, seen](Followed& followed) { send_instances(call, followed, seen); });
  return {};
}

void Services::send_instances(const Call& call, Followed& followed,
                              const std::optional<std::string>& seen) {
  const Directory& directory = followed.directory.value();
  if (auto view = directory.view(); view != followed.view) {
    followed.view = std::move(view);
    // A counter would repeat the versions that the sender has from an earlier process.
    followed.version = std::to_string(calls_.executor().now().time_since_epoch().count());
  }
  if (followed.version == seen) {
    return directory.async_next(followed.view, {.stop = call.stop},
                                [this, call, &followed, seen](const auto& next) {
                                  if (!next) return calls_.answer(call, next.error());
                                  send_instances(call, followed, seen);
                                });
  }
  Json instances = Json::array();
  const auto service = followed.view->service(call.name);
  for (const InstancePointer& known : service->available()) {
    instances.push_back(json_of_instance(known->instance));
  }
  calls_.answer(call, Json{{"version", followed.version}, {"instances", std::move(instances)}});
}

Result<void> Services::pick(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const DirectoryOptions options = directory_options_of(call, request);
  const std::optional<std::string> key = request.text("key");
  const std::vector<std::string> tried_ids = request.texts("tried");
  if (Result<void> good = request.check(); !good) return good;
  with_directory(call, options, false, [this, call, key, tried_ids](Followed& followed) {
    const auto service = followed.directory.value().view()->service(call.name);
    std::vector<InstancePointer> tried;
    for (const std::string& id : tried_ids) {
      if (InstancePointer known = service->find(id)) tried.push_back(std::move(known));
    }
    Balancer& balancer = key ? followed.by_key : followed.by_weight;
    const Pick picked = balancer.pick(service, key.value_or(""), tried);
    if (!picked) {
      return calls_.answer(call, Error{Errc::not_found, call.name + " has no available instance"});
    }
    calls_.answer(call, Json{{"instance", json_of_instance(*picked)}});
  });
  return {};
}

void Services::with_directory(const Call& call, const DirectoryOptions& options, bool waits,
                              Use use) {
  const InstanceSelector& selector = options.selector;
  const Json identity{call.name,     selector.tags,    selector.metadata,
                      selector.zone, selector.version, options.keep_for.count()};
  Followed& followed = followed_[identity.dump()];
  if (followed.directory) return use(followed);
  const bool is_opening = !followed.waiting.empty();
  followed.waiting.emplace_back(
      [this, call, options, waits, use = std::move(use)](const Result<void>& opened) {
        const bool goes_on = opened || (waits && !call.stop.stop_requested() &&
                                        machine::is_transient(opened.error().code));
        if (goes_on) return with_directory(call, options, waits, use);
        Error error = opened.error();
        if (error.code == Errc::timed_out) error.code = Errc::unavailable;
        calls_.answer(call, error);
      });
  if (!is_opening) open(followed, options);
}

void Services::open(Followed& followed, DirectoryOptions options) {
  options.open_timeout = calls_.options().client.request_timeout;
  calls_.run_blocking([&client = calls_.client(), &followed, options]() -> Executor::Task {
    auto opened = std::make_shared<Result<Directory>>(Directory::open(client, options));
    return [&followed, opened] {
      const Result<void> outcome = *opened ? Result<void>() : opened->error();
      if (outcome) followed.directory = std::move(**opened);
      for (const auto& go_on : std::exchange(followed.waiting, {})) go_on(outcome);
    };
  });
}

}  // namespace conclave::pipe_bridge
