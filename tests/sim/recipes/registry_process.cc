#include "tests/sim/recipes/registry_process.h"

#include <utility>

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

session::SessionConfig session_config(World& world) {
  session::SessionConfig config;
  config.ttl = world.between(2s, 6s);
  config.margin = session::default_margin(config.ttl);
  config.open_timeout = 5s;
  config.close_timeout = 2s;
  return config;
}

registry::DirectoryConfig directory_config(World& world, const std::string& service,
                                           std::int64_t keep_min) {
  registry::DirectoryConfig config;
  config.service = service;
  config.publish_interval = world.chance(1, 2) ? 10ms : 500ms;
  config.is_for_gateway = world.chance(1, 2);
  config.keep.min = keep_min;
  config.keep.needs_empty_list = !config.is_for_gateway;
  config.keep.keep_for = RegistryChecker::kKeepFor;
  return config;
}

}  // namespace

AnnouncingProcess::AnnouncingProcess(RegistrySetting& setting, Weather weather, std::string host)
    : RecipeProcess(setting.server, weather, false, setting.sessions_lost),
      setting_(setting),
      host_(std::move(host)),
      registry_(std::make_shared<registry::RegistryCore>(client_, session_config(world_),
                                                         OtherForms{}, world_.random().next())) {}

void AnnouncingProcess::start() {
  executor_.post([this] {
    registry_->start();
    announce();
    act_later();
  });
}

void AnnouncingProcess::act_later() {
  executor_.run_at(executor_.now() + world_.between(0ms, 3s), [this] {
    if (!setting_.ending) act();
    act_later();
  });
}

void AnnouncingProcess::announce() {
  Instance instance;
  instance.service = world_.chance(2, 3) ? "a" : "b";
  // Some ids are wanted by several processes at a time.
  instance.id = world_.chance(1, 4) ? "shared" : host_;
  for (const Offer& offer : offers_) {
    if (offer.wanted.service == instance.service && offer.wanted.id == instance.id) return;
  }
  // A random address lets the checks tell announcements of the same id apart.
  instance.address = "h" + std::to_string(world_.random().below(1'000'000)) + ":80";
  const auto registration = registry_->make_registration(instance, world_.random().next());
  offers_.push_back({instance, registration});
  registry_->announce(registration);
}

void AnnouncingProcess::act() {
  if (offers_.empty() || world_.chance(1, 4)) return announce();
  const auto offer =
      offers_.begin() + static_cast<std::ptrdiff_t>(world_.random().below(offers_.size()));
  if (world_.chance(1, 4)) {
    const auto has_left = [weak = std::weak_ptr(offer->registration)] {
      const auto registration = weak.lock();
      return !registration || registration->standing().state == RegistrationState::withdrawn;
    };
    setting_.checker.leaving(offer->registration->announcer().nonce, has_left);
    offer->registration->withdraw();
    offers_.erase(offer);
    return;
  }
  offer->wanted.status = world_.chance(2, 3)
                             ? InstanceStatus::up
                             : static_cast<InstanceStatus>(world_.random().below(4));
  offer->wanted.weight = world_.chance(1, 8) ? 0 : 100;
  static_cast<void>(offer->registration->change(offer->wanted));
}

void AnnouncingProcess::set_status(std::size_t offer, InstanceStatus status) {
  offers_.at(offer).wanted.status = status;
  static_cast<void>(offers_.at(offer).registration->change(offers_.at(offer).wanted));
}

ObservingProcess::ObservingProcess(RegistrySetting& setting, Weather weather, std::string service,
                                   std::optional<registry::DirectoryCopy> copy)
    : RecipeProcess(setting.server, weather, false, setting.sessions_lost),
      setting_(setting),
      copy_recent_(world_.chance(1, 2)),
      directory_(std::make_shared<registry::DirectoryCore>(
          client_, directory_config(world_, service, setting.checker.keep_min), std::move(copy),
          copy_recent_)) {
  shown_.service = std::move(service);
}

void ObservingProcess::start() {
  executor_.post([this] { directory_->start(); });
}

void ObservingProcess::look() {
  const std::uint64_t version = directory_->version();
  if (executor_.crashed() || version == version_) return;
  version_ = version;
  // The first live view may drop the instances of an old copy, so the checker must not compare the
  // two.
  if (live() && !copy_recent_) shown_.view = nullptr;
  copy_recent_ = copy_recent_ || live();
  setting_.checker.shows(shown_, directory_->view());
}

}  // namespace conclave::sim
