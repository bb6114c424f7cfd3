#include "conclave/pipe/services.h"

#include <chrono>
#include <iterator>
#include <utility>

#include "conclave/machine/actions.h"
#include "conclave/registry/entries.h"

namespace conclave::pipe_bridge {
namespace {

// A directory polls the cluster every 5 s, so older data than this indicates an outage.
constexpr Duration kCurrentAgeMax = std::chrono::seconds(10);
// Throttles `copy` events, so that a large, busy service does not overload the program.
constexpr Duration kCopyPausePerInstance = std::chrono::milliseconds(1);
// With `in_background`, requests wait for the first view only this long after the directory opens.
constexpr Duration kFirstViewWait = std::chrono::milliseconds(1500);

std::string identity_of(const DirectoryOptions& options) {
  const InstanceSelector& selector = options.selector;
  return Json::array({options.service, selector.tags, selector.metadata, selector.zone,
                      selector.version, options.keep_for.count(), options.in_background})
      .dump();
}

bool is_current(const Directory& directory) {
  const DirectoryStatus status = directory.status();
  return status.live && !status.problem && status.age < kCurrentAgeMax;
}

DirectoryOptions directory_options_of(const Call& call, Request& request) {
  DirectoryOptions options{.service = call.name, .in_background = request.flag("in_background")};
  options.selector = {.tags = request.texts("tags"),
                      .metadata = request.named_texts("metadata"),
                      .zone = request.text("zone").value_or(""),
                      .version = request.text("version").value_or("")};
  if (const std::optional<Duration> keep_for = request.duration("keep_missing_ms"))
    options.keep_for = std::chrono::ceil<std::chrono::milliseconds>(*keep_for);
  return options;
}

Json json_of_instance(const KnownInstance& known) {
  const Instance& instance = known.instance;
  return {{"id", instance.id},
          {"address", instance.address},
          {"weight", instance.weight},
          {"zone", instance.zone},
          {"version", instance.version},
          {"metadata", instance.metadata},
          {"tags", instance.tags},
          {"missing", known.missing},
          {"guard", guard_of(known.still_registered())}};
}

}  // namespace

Result<void> Services::instances(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const DirectoryOptions options = directory_options_of(call, request);
  const std::optional<std::string> seen = request.text("seen");
  if (Result<void> good = request.check(); !good) return good;
  send_instances(call, find_or_add(options), seen);
  return {};
}

void Services::send_instances(const Call& call, const Pointer& followed,
                              const std::optional<std::string>& seen) {
  with_service(call, followed, seen, [this, call, followed, seen](const auto& service) {
    const std::optional<Directory>& directory = followed->directory;
    if (directory && followed->version == seen) {
      return directory->async_next(followed->view, {.stop = call.stop},
                                   [this, call, followed, seen](const auto& next) {
                                     if (!next) return calls_.answer(call, next.error());
                                     send_instances(call, followed, seen);
                                   });
    }
    Json instances = Json::array();
    for (const InstancePointer& known : service->available()) {
      instances.push_back(json_of_instance(*known));
    }
    calls_.answer(call, Json{{"version", followed->version},
                             {"instances", std::move(instances)},
                             {"current", directory && is_current(*directory)}});
  });
}

Result<void> Services::pick(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const DirectoryOptions options = directory_options_of(call, request);
  const std::optional<std::string> key = request.text("key");
  const std::vector<std::string> tried_ids = request.texts("tried");
  if (Result<void> good = request.check(); !good) return good;
  const Pointer followed = find_or_add(options);
  with_service(call, followed, {}, [this, call, followed, key, tried_ids](const auto& service) {
    std::vector<InstancePointer> tried;
    for (const std::string& id : tried_ids) {
      if (InstancePointer known = service->find(id)) tried.push_back(std::move(known));
    }
    Balancer& balancer = key ? followed->by_key : followed->by_weight;
    const Pick picked = balancer.pick(service, key.value_or(""), tried);
    if (!picked) {
      return calls_.answer(call, Error{Errc::not_found, call.name + " has no available instance"});
    }
    calls_.answer(call, Json{{"instance", json_of_instance(*picked.known())}});
  });
  return {};
}

Result<void> Services::copy(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const DirectoryOptions options = directory_options_of(call, request);
  std::string copy_name = request.needed_text("as");
  const bool is_known = request.flag("known");
  const std::map<std::string, std::string> records = request.named_texts("records");
  if (Result<void> good = request.check(); !good) return good;
  std::vector<InstancePointer> instances;
  for (const auto& [id, record] : records) {
    Result<Instance> instance =
        registry::decode_instance({.service = call.name, .id = id}, {.key = id, .value = record});
    if (!instance) return Error{Errc::invalid_argument, instance.error().message};
    instances.push_back(std::make_shared<KnownInstance>(KnownInstance{*std::move(instance)}));
  }
  const Pointer followed = find_or_add(options);
  if (is_known) followed->inherited = std::make_shared<ServiceView>(std::move(instances));
  followed->copy_name = std::move(copy_name);
  followed->copied.reset();
  if (options.in_background && !followed->directory) open(followed);
  calls_.answer(call, Json::object());
  return {};
}

void Services::send_copy(Followed& followed) {
  const Instant now = calls_.executor().now();
  if (!followed.directory || followed.copy_name.empty() || now < followed.next_copy_at) return;
  if (calls_.output().is_behind() || !followed.directory->view()) return;
  const auto service = followed.directory->view()->service(followed.options.service);
  if (std::exchange(followed.copied, service) == service) return;
  Json records = Json::object();
  for (const InstancePointer& known : service->available())
    records[known->instance.id] = registry::encode(known->instance, {});
  followed.next_copy_at = now + kCopyPausePerInstance * std::ssize(service->available());
  calls_.output().send({{"event", "copy"},
                        {"as", followed.copy_name},
                        {"fields", {{"known", true}, {"records", std::move(records)}}}});
}

Result<void> Services::close(Call& call, Request& request) {
  call.name = request.needed_text("service");
  const DirectoryOptions options = directory_options_of(call, request);
  if (Result<void> good = request.check(); !good) return good;
  if (const auto entry = followed_.extract(identity_of(options))) {
    entry.mapped()->closed.request_stop();
    entry.mapped()->directory.reset();
    if (unreachable_ == entry.mapped()) unreachable_.reset();
  }
  calls_.answer(call, Json::object());
  return {};
}

void Services::tick() {
  for (const auto& [identity, followed] : followed_) send_copy(*followed);
  if (unreachable_) open(unreachable_);
}

void Services::stop() {
  for (const auto& [identity, followed] : followed_) followed->closed.request_stop();
}

Services::Pointer Services::find_or_add(const DirectoryOptions& options) {
  Pointer& followed = followed_[identity_of(options)];
  if (!followed) {
    followed = std::make_shared<Followed>();
    followed->options = options;
    followed->options.open_timeout = calls_.options().client.request_timeout;
  }
  return followed;
}

void Services::with_service(const Call& call, const Pointer& followed,
                            const std::optional<std::string>& seen, const Use& use) {
  if (followed->directory && followed->directory->view()) {
    if (auto view = followed->directory->view(); view != followed->view) {
      followed->view = std::move(view);
      // Use the clock, because a counter would repeat the versions of an earlier pipe process.
      followed->version = std::to_string(calls_.executor().now().time_since_epoch().count());
    }
    send_copy(*followed);
    return use(followed->view->service(call.name));
  }
  if (followed->closed.stop_requested() || call.stop.stop_requested())
    return calls_.answer(call, Error{Errc::cancelled, "the wait was cancelled"});
  if (followed->directory) return await_first_view(call, followed, seen, use);
  if (unreachable_ && followed->inherited && followed->version != seen)
    return use(followed->inherited);
  followed->waiting.emplace_back([this, call, followed, seen, use](const Result<void>& opened) {
    if (opened || ((seen || followed->inherited) && machine::is_transient(opened.error().code)))
      return with_service(call, followed, seen, use);
    Error error = opened.error();
    if (error.code == Errc::timed_out) error.code = Errc::unavailable;
    calls_.answer(call, error);
  });
  open(followed);
}

void Services::await_first_view(const Call& call, const Pointer& followed,
                                const std::optional<std::string>& seen, const Use& use) {
  const Directory& directory = followed->directory.value();
  const DirectoryStatus status = directory.status();
  if (status.problem && !machine::is_transient(status.problem->code))
    return calls_.answer(call, *status.problem);
  if (!status.live && status.age >= kFirstViewWait) {
    if (followed->inherited && followed->version != seen) return use(followed->inherited);
    if (!seen)
      return calls_.answer(call, Error{Errc::unavailable, call.name + " has not been read yet"});
  }
  const Instant deadline = calls_.executor().now() + std::chrono::milliseconds(250);
  directory.async_next(nullptr, {.stop = call.stop, .deadline = deadline}, [=, this](const auto&) {
    calls_.executor().post([=, this] { with_service(call, followed, seen, use); });
  });
}

void Services::open(const Pointer& followed) {
  if (std::exchange(followed->is_opening, true)) return;
  calls_.run_blocking([this, followed]() -> Executor::Task {
    auto opened = std::make_shared<Result<Directory>>(
        Directory::open(calls_.client(), followed->options, followed->closed.get_token()));
    return [this, followed, opened] {
      followed->is_opening = false;
      const Result<void> outcome = *opened ? Result<void>() : opened->error();
      if (followed->closed.stop_requested()) {
        // The service was closed. Ignore the result, because a cancellation is not an outage.
      } else if (outcome && followed->options.in_background) {
        followed->directory = std::move(**opened);
      } else if (outcome || !machine::is_transient(outcome.error().code)) {
        if (outcome) followed->directory = std::move(**opened);
        followed->inherited.reset();
        unreachable_.reset();
      } else if (followed->inherited && !std::exchange(unreachable_, followed)) {
        calls_.output().warn("the cluster is unreachable; using the instances of " +
                             followed->options.service + " that an earlier process knew");
      }
      for (const auto& go_on : std::exchange(followed->waiting, {})) go_on(outcome);
    };
  });
}

}  // namespace conclave::pipe_bridge
