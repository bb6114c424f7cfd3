#include "conclave/catalog/agent/agent.h"

#include <algorithm>
#include <string_view>

#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"
#include "conclave/catalog/agent/marks.h"
#include "conclave/registry/host_match.h"
#include "conclave/session/key_part.h"

namespace conclave::catalog {
namespace {

constexpr std::string_view kFileSuffix = ".service.json";
constexpr Duration kSavePause = std::chrono::seconds(5);
// The delay between the first probes after a restart, so that they do not all run at once.
constexpr Duration kProbeSpacing = std::chrono::microseconds(500);
// We assume that an application registers within this time after it starts listening.
constexpr Duration kRegistrationDelayMax = std::chrono::seconds(30);
// Limits how often a check's changing output is published, as each write reaches every gateway.
constexpr Duration kExplanationPause = std::chrono::seconds(30);
constexpr std::size_t kOutputBytesMax = 4096;
constexpr std::size_t kReasonBytesMax = 256;

Error wrong_field(std::string_view field, const std::string& why) {
  return {Errc::invalid_argument, std::string(field) + ": " + why};
}

Error unknown_id(std::string_view kind, const std::string& id) {
  return {Errc::not_found, formatted("this agent has no {} with the id {}", kind, id)};
}

const std::string& id_of_check(const Agent::Check& check) {
  return check.definition.id;
}

const Agent::Check* first_with(const Agent::Service& service, CheckStatus status) {
  const auto found = std::ranges::find_if(service.checks, [status](const Agent::Check& check) {
    return check.is_known && check.definition.status == status;
  });
  return found == service.checks.end() ? nullptr : &*found;
}

// Returns the value of `name` in Meta if it is a valid zone or version, and "" otherwise.
std::string label_in(const ServiceDefinition& service, const std::string& name) {
  const auto found = service.meta.find(name);
  return found != service.meta.end() && session::check_part(name, found->second) ? found->second
                                                                                 : "";
}

// Returns the path and host names that the check's probe sends, in lower case.
std::string subject_of(const Agent::Check& check) {
  const std::optional<ProbeTarget>& target = check.definition.target;
  if (!target) return {};
  std::string subject = target->path + " " + target->server_name;
  for (const auto& [name, value] : target->headers) {
    if (name == "host") subject += " " + value;
  }
  return lower_cased(subject);
}

bool has_word(const std::string& text, const std::string& word) {
  const auto is_letter = [&](std::size_t at) {
    return at < text.size() && text[at] >= 'a' && text[at] <= 'z';
  };
  for (std::size_t at = text.find(word); at != std::string::npos; at = text.find(word, at + 1)) {
    if (!is_letter(at - 1) && !is_letter(at + word.size())) return true;
  }
  return false;
}

// Whether a probe's path or host contains the service's name, as when several sites share a port.
// Other probes prove nothing, because any application passes a check of the port or of /health.
bool has_own_check(const Agent::Service& service, const Agent::Service& newcomer) {
  return std::ranges::any_of(service.checks, [&](const Agent::Check& check) {
    const std::string subject = subject_of(check);
    return has_word(subject, lower_cased(service.definition.name)) &&
           std::ranges::count(newcomer.checks, subject, subject_of) == 0;
  });
}

std::string doubt_text(const std::string& successor) {
  return "it has stopped listening, and " + successor +
         " may be answering in its place; if it runs, register it again";
}

}  // namespace

Result<void> Agent::start(Instant now) {
  const Result<std::vector<std::string>> names = disk_.list();
  if (!names) return names.error();
  std::map<std::uint64_t, std::string> files;
  for (const std::string& name : *names) {
    const auto number = leading_integer<std::uint64_t>(name);
    if (name == std::to_string(number).append(kFileSuffix)) files[number] = name;
  }
  // Restore the newest file first. An older file with the same id is left from a failed removal.
  for (auto at = files.rbegin(); at != files.rend(); ++at) {
    const auto& [number, file] = *at;
    last_file_ = std::max(last_file_, number);
    const Result<std::optional<std::string>> text = disk_.read(file);
    if (!text) {
      ports_.warn("a service is left out: " + text.error().message);
      continue;
    }
    Result<ServiceRecord> record = decode_record(text->value_or(""));
    if (record) {
      restore(now, file, *std::move(record));
    } else {
      ports_.warn(disk_.path_of(file).string() + " is damaged: " + record.error().message);
    }
  }
  return {};
}

void Agent::restore(Instant now, const std::string& file, ServiceRecord record) {
  Service service{.definition = std::move(record.registration.service),
                  .maintenance = std::move(record.maintenance),
                  .file = file,
                  .host = record.host,
                  .was_up = record.was_up,
                  .origin = record.origin,
                  .successor = record.successor};
  locate(service);
  if (services_.contains(service.definition.id)) {
    static_cast<void>(save(now, file, service.definition.id));
    return;
  }
  const bool has_rebooted = record.boot_id != config_.boot_id;
  service.is_of_former_boot = has_rebooted;
  for (CheckDefinition& definition : record.registration.checks) {
    // Release 0.4, whose files name no host, did not keep a probe's saved status up to date.
    if (has_rebooted || (definition.target && record.origin.machine.empty()))
      definition.status = CheckStatus::critical;
    Check& check = service.checks.emplace_back(new_check(now, std::move(definition)));
    if (!check.definition.target) continue;
    check.has_connected = true;
    if (has_rebooted) check.vanished_at = now;
    check.is_known = false;
    check.due += kProbeSpacing * static_cast<Duration::rep>(last_probe_);
  }
  if (const Result<void> good = validate(service); !good) {
    return ports_.warn(disk_.path_of(file).string() + " is left out: " + good.error().message);
  }
  if (service.is_dormant) {
    ports_.warn(service.definition.id + " is not announced until it registers again, because " +
                host_of(service) + " may be another machine now");
  }
  // Rename a check whose id a newer service has taken. An earlier rename may not be on disk.
  for (Check& check : service.checks) {
    while (owners_.contains(check.definition.id))
      check.definition.id += ":" + service.definition.id;
    check.probe.check_id = check.definition.id;
  }
  install(now, std::move(service));
}

Agent::Check Agent::new_check(Instant now, CheckDefinition definition) {
  Check check{.definition = std::move(definition), .critical_since = now};
  check.probe = {check.definition.id, ++last_probe_};
  check.count = HealthCount(check.definition.rise, check.definition.fall);
  check.due = check.definition.target ? now : now + check.definition.period;
  return check;
}

// As in Consul, a check that is registered again keeps its status.
void Agent::put_check(Instant now, Service& service, CheckDefinition definition) {
  const auto old = std::ranges::find(service.checks, definition.id, id_of_check);
  if (old == service.checks.end()) {
    service.checks.push_back(new_check(now, std::move(definition)));
  } else if (old->definition.json != definition.json) {
    Check check = new_check(now, std::move(definition));
    check.definition.status = old->definition.status;
    check.output = old->output;
    check.is_known = old->is_known || !check.definition.target;
    *old = std::move(check);
  }
}

Result<Agent::Change> Agent::register_service(Instant now, ServiceRegistration registration,
                                              bool replaces_checks) {
  const auto old = services_.find(registration.service.id);
  Service service = old == services_.end() ? Service() : old->second;
  service.definition = std::move(registration.service);
  if (!config_.host.empty() || service.is_dormant) service.host = config_.host;
  service.is_dormant = false;
  service.origin = {config_.machine, has_own_address(service)};
  const bool returns = !std::exchange(service.successor, {}).empty();
  const bool is_capped = service.definition.weights.value_or(Weights()).is_capped;
  if (replaces_checks) {
    std::erase_if(service.checks, [&](const Check& check) {
      return std::ranges::count(registration.checks, check.definition.id, &CheckDefinition::id) ==
             0;
    });
  }
  for (CheckDefinition& check : registration.checks) put_check(now, service, std::move(check));
  for (Check& check : service.checks) {
    // A restarted application gets its whole DeregisterCriticalServiceAfter again.
    check.critical_since = now;
    check.has_connected = false;
    check.vanished_at.reset();
  }
  const bool has_port = service.definition.port != 0;
  const bool is_new =
      returns || old == services_.end() || address_of(old->second) != address_of(service);
  const std::string id = service.definition.id;
  Result<Change> change = accept(now, std::move(service));
  if (!change || !is_new) return change;
  if (is_capped) ports_.warn(id + " gets the weight 256, which is the highest");
  if (has_port) {
    doubt_predecessors(now, services_.at(id));
  } else {
    ports_.warn(id + " has no Port, so the registry does not list it");
  }
  return change;
}

void Agent::doubt_predecessors(Instant now, const Service& newcomer) {
  const std::string address = address_of(newcomer);
  const auto has_vanished = [now](const Check& check) {
    const Duration next_probe = check.definition.period + check.definition.timeout;
    return check.vanished_at && now < *check.vanished_at + next_probe + kRegistrationDelayMax;
  };
  std::vector<std::string> gone;
  for (const auto& [id, service] : services_) {
    if (std::ranges::any_of(service.checks, has_vanished) && address_of(service) == address) {
      gone.push_back(id);
    }
  }
  const std::string& successor = newcomer.definition.id;
  for (const std::string& id : gone) {
    Service& service = services_.at(id);
    if (service.definition.name == newcomer.definition.name &&
        service.definition.tags == newcomer.definition.tags) {
      ports_.warn(
          std::string(id).append(" is deregistered, because it has stopped and is back as ") +
          successor);
      static_cast<void>(deregister_service(now, id));
    } else if (!has_own_check(service, newcomer)) {
      service.successor = successor;
      ports_.warn(id + " gets no requests: " + doubt_text(successor));
      publish(now, service);
      static_cast<void>(save(now, service.file, id));
    }
  }
}

// An application that restarts after a crash may have a new service id, but the same check id. So
// rename the old service's check. Without any check, the old service would stay up forever.
void Agent::free_check_ids(Instant now, const Service& newcomer) {
  for (const Check& wanted : newcomer.checks) {
    const Service* const owner = find_check(wanted.definition.id).first;
    if (owner == nullptr || owner->definition.id == newcomer.definition.id) continue;
    Service former = *owner;
    Check& check = *std::ranges::find(former.checks, wanted.definition.id, id_of_check);
    std::string& id = check.definition.id;
    while (owners_.contains(id) || std::ranges::count(newcomer.checks, id, id_of_check) > 0) {
      id += ":" + former.definition.id;
    }
    check.probe = {id, ++last_probe_};
    if (check.definition.target) check.due = now;
    install(now, std::move(former));
    static_cast<void>(save(now, owner->file, owner->definition.id));
  }
}

bool Agent::has_own_address(const Service& service) const {
  return config_.own_hosts.contains(registry::canonical_host(host_of(service)));
}

// A cloned host may have inherited --advertise, so move a service only if --advertise has changed.
void Agent::locate(Service& service) const {
  const bool has_new_host = !config_.host.empty() && config_.host != service.host;
  const bool names_former_host = has_new_host && service.definition.address == service.host;
  const bool moves = has_new_host && service.definition.address.empty();
  const Origin& origin = service.origin;
  const bool is_elsewhere = origin.had_own_address || names_former_host ||
                            (!origin.machine.empty() && origin.machine != config_.machine);
  service.is_dormant = is_elsewhere && !moves && !has_own_address(service);
  if (service.is_dormant) return;
  if (has_new_host) service.host = config_.host;
  service.origin = {config_.machine, has_own_address(service)};
}

void Agent::on_addresses(Instant now, std::string host, std::set<std::string> own_hosts) {
  config_.host = std::move(host);
  config_.own_hosts = std::move(own_hosts);
  for (auto& [id, service] : services_) {
    if (!service.is_dormant) continue;
    locate(service);
    publish(now, service);
  }
}

Result<Agent::Change> Agent::register_check(Instant now, CheckRegistration registration) {
  const auto found = services_.find(registration.service_id);
  if (found == services_.end()) {
    return wrong_field("ServiceID", unknown_id("service", registration.service_id).message);
  }
  Service service = found->second;
  put_check(now, service, std::move(registration.check));
  return accept(now, std::move(service));
}

Result<void> Agent::validate(const Service& service) const {
  const ServiceDefinition& definition = service.definition;
  const auto old = services_.find(definition.id);
  const auto at_most = [](std::string_view field, std::size_t count, const char* what) {
    return wrong_field(field, formatted("the limit is {}{}", count, what));
  };
  if (old == services_.end() && services_.size() >= config_.services_max) {
    return at_most("ID", config_.services_max, " services for one agent");
  }
  if (service.checks.size() > config_.checks_of_service_max) {
    return at_most("Checks", config_.checks_of_service_max, " checks for one service");
  }
  const std::size_t others =
      owners_.size() - (old == services_.end() ? 0 : old->second.checks.size());
  if (others + service.checks.size() > config_.checks_max) {
    return at_most("Checks", config_.checks_max, " checks for one agent");
  }
  for (const auto& [name, value] : definition.meta) {
    if (name.starts_with(marks::kPrefix)) return wrong_field("Meta", name + " is a reserved name");
  }
  if (definition.port == 0) return {};
  if (definition.address.empty() && service.host.empty()) {
    return wrong_field("Address", "the service has none, and the agent has no --advertise");
  }
  // Validate with all reserved metadata, so that no later change can make the instance invalid.
  Instance instance = instance_of(service);
  instance.metadata[marks::kMaintenance] = std::string(kReasonBytesMax, ' ');
  instance.metadata[marks::kWarning] = "true";
  const Result<HostPort> at = parse_host_port(instance.address);
  if (!at) return wrong_field("Address", "must be an IP address or a host name, without a port");
  if (is_wildcard_host(at->host)) return wrong_field("Address", "clients cannot reach " + at->host);
  if (const Result<void> good = session::check_part("with the address, it", instance.id); !good) {
    return wrong_field("ID", good.error().message);
  }
  const std::vector<std::string> tags = std::exchange(instance.tags, {});
  if (const Result<void> good = instance.check(); !good)
    return wrong_field("Meta", good.error().message);
  instance.tags = tags;
  if (const Result<void> good = instance.check(); !good)
    return wrong_field("Tags", good.error().message);
  return {};
}

Result<Agent::Change> Agent::accept(Instant now, Service service) {
  if (const Result<void> good = validate(service); !good) return good.error();
  const std::string id = service.definition.id;
  const auto old = services_.find(id);
  if (old == services_.end()) service.file = std::to_string(++last_file_).append(kFileSuffix);
  // Skip the write if nothing has changed, because some clients register every few seconds.
  const std::string record = record_of(service);
  const bool names_former_boot = std::exchange(service.is_of_former_boot, false);
  if (old == services_.end() || record != record_of(old->second) ||
      unsaved_.contains(service.file)) {
    const Result<void> written = disk_.write(service.file, record);
    if (!written) {
      // The failed write may still have replaced the file, so restore the previous state.
      static_cast<void>(save(now, service.file, id));
      return written.error();
    }
  } else if (names_former_boot) {
    // Only the boot id is outdated, so a failed write need not fail the registration.
    static_cast<void>(save(now, service.file, id));
  }
  free_check_ids(now, service);
  return install(now, std::move(service));
}

Agent::Change Agent::install(Instant now, Service service) {
  Service& place = services_[service.definition.id];
  unlist_checks(place, service);
  place = std::move(service);
  for (const Check& check : place.checks) {
    owners_[check.definition.id] = place.definition.id;
    due_.emplace(check.due, check.definition.id);
  }
  return publish(now, place);
}

void Agent::unlist_checks(const Service& service, const Service& successor) {
  for (const Check& check : service.checks) {
    owners_.erase(check.definition.id);
    due_.erase({check.due, check.definition.id});
    const bool stays = std::ranges::any_of(successor.checks, [&](const Check& other) {
      return other.probe.number == check.probe.number;
    });
    if (!stays) ports_.forget_probe(check.probe);
  }
}

Result<Agent::Change> Agent::deregister_service(Instant now, const std::string& id) {
  const auto removed = services_.extract(id);
  if (!removed) return unknown_id("service", id);
  const Service& service = removed.mapped();
  unlist_checks(service, {});
  // Remove the instance even if we never announced it: an earlier agent may have left its key.
  const Change change = service.definition.port == 0 || service.is_dormant
                            ? Change()
                            : retire(now, instance_of(service));
  if (const Result<void> saved = save(now, service.file, id); !saved) return saved.error();
  return change;
}

Result<Agent::Change> Agent::deregister_check(Instant now, const std::string& id) {
  const Service* const owner = find_check(id).first;
  if (owner == nullptr) return unknown_id("check", id);
  Service service = *owner;
  service.checks.erase(std::ranges::find(service.checks, id, id_of_check));
  const Change change = install(now, std::move(service));
  if (const Result<void> saved = save(now, owner->file, owner->definition.id); !saved) {
    return saved.error();
  }
  return change;
}

Result<Agent::Change> Agent::set_maintenance(Instant now, const std::string& id,
                                             std::optional<std::string> reason) {
  const auto found = services_.find(id);
  if (found == services_.end()) return unknown_id("service", id);
  if (reason) reason = as_utf8(*reason).substr(0, kReasonBytesMax);
  while (reason && !is_utf8(*reason)) reason->pop_back();
  found->second.maintenance = std::move(reason);
  const Change change = publish(now, found->second);
  if (const Result<void> saved = save(now, found->second.file, id); !saved) return saved.error();
  return change;
}

Result<Agent::Change> Agent::update_check(Instant now, const std::string& id,
                                          const CheckUpdate& update) {
  const auto [service, check] = find_check(id);
  if (check == nullptr) return unknown_id("check", id);
  if (check->definition.target) return wrong_field("CheckID", id + " has no TTL");
  schedule(*check, now + check->definition.period);
  // A heartbeat proves that the application is alive, so no other service has replaced it.
  if (!std::exchange(service->successor, {}).empty()) {
    publish(now, *service);
    static_cast<void>(save(now, service->file, service->definition.id));
  }
  Change change = set_status(now, *service, *check, update);
  deregister_if_overdue(now, *service, *check);
  return change;
}

std::pair<Agent::Service*, Agent::Check*> Agent::find_check(const std::string& id) {
  const auto owner = owners_.find(id);
  if (owner == owners_.end()) return {};
  Service& service = services_.at(owner->second);
  return {&service, &*std::ranges::find(service.checks, id, id_of_check)};
}

void Agent::schedule(Check& check, Instant due) {
  due_.erase({check.due, check.definition.id});
  check.due = due;
  due_.emplace(due, check.definition.id);
}

Agent::Change Agent::set_status(Instant now, Service& service, Check& check,
                                const CheckUpdate& update) {
  check.output = update.output.substr(0, kOutputBytesMax);
  const bool was_known = std::exchange(check.is_known, true);
  const bool is_news = std::exchange(check.definition.status, update.status) != update.status;
  const bool explains = update.status == CheckStatus::critical && !check.output.empty() &&
                        (is_news || check.explained_at <= now - kExplanationPause);
  if (!is_news && was_known && !explains) return {};
  if (is_news || !was_known) check.critical_since = now;
  if (explains && (std::exchange(check.explained_at, now) == Instant::min() || is_news)) {
    ports_.warn(check.definition.id + " fails: " + check.output.substr(0, kReasonBytesMax));
  }
  Change change = publish(now, service);
  // A heartbeat must not fail because the disk is full.
  if (is_news || !was_known) static_cast<void>(save(now, service.file, service.definition.id));
  return change;
}

void Agent::deregister_if_overdue(Instant now, const Service& service, const Check& check) {
  const std::optional<Duration>& after = check.definition.deregisters_after;
  if (check.definition.status != CheckStatus::critical || !after) return;
  if (now < check.critical_since + *after) return;
  const std::string id = service.definition.id;
  ports_.warn(formatted("{} is deregistered, because {} has been critical too long", id,
                        check.definition.id));
  static_cast<void>(deregister_service(now, id));
}

std::vector<Instance> Agent::unprobed_instances() const {
  std::vector<Instance> instances;
  for (const auto& [id, service] : services_) {
    if (service.announced || service.is_dormant || service.definition.port == 0) continue;
    instances.push_back(instance_of(service));
  }
  return instances;
}

// The saved results count only if the registry agrees with them. A full disk may have kept a result
// from being saved, and a reboot makes all checks critical.
void Agent::on_still_listed(Instant now, const Instance& listed) {
  const auto id = listed.metadata.find(marks::kId);
  const auto found = id == listed.metadata.end() ? services_.end() : services_.find(id->second);
  if (found == services_.end() || found->second.announced) return;
  Service as_saved = found->second;
  for (Check& check : as_saved.checks) check.is_known = true;
  const Instance saved = instance_of(as_saved);
  if (saved.service != listed.service || saved.id != listed.id || saved.status != listed.status) {
    return;
  }
  publish(now, found->second = std::move(as_saved));
}

void Agent::on_probed(Instant now, const ProbeId& id, const Result<void>& result) {
  const auto [service, check] = find_check(id.check_id);
  if (check == nullptr || check->probe.number != id.number) return;
  schedule(*check, now + check->definition.period);
  if (result || result.error().code != Errc::unavailable) {
    check->has_connected = true;
  } else if (check->has_connected) {
    check->vanished_at = now;
  }
  const bool is_port_free = !result && result.error().code == Errc::unavailable;
  if (is_port_free && !services_.contains(service->successor)) service->successor.clear();
  check->count.add(result.has_value());
  check->failures = result ? 0 : check->failures + 1;
  const std::uint64_t warns_at = check->definition.failures_before_warning;
  const auto agreeing = result ? HealthCount::State::healthy : HealthCount::State::ill;
  if (!service->successor.empty()) {
    set_status(now, *service, *check, {CheckStatus::critical, doubt_text(service->successor)});
  } else if (check->count.state() == agreeing) {
    set_status(now, *service, *check,
               result ? CheckUpdate{CheckStatus::passing}
                      : CheckUpdate{CheckStatus::critical, result.error().message});
  } else if (warns_at != 0 && check->failures >= warns_at &&
             check->definition.status != CheckStatus::critical) {
    set_status(now, *service, *check, {CheckStatus::warning, result.error().message});
  } else if (!check->is_known) {
    // After a restart, keep the saved status until enough probes in a row contradict it.
    set_status(now, *service, *check, {check->definition.status});
  }
  deregister_if_overdue(now, *service, *check);
}

void Agent::on_timer(Instant now) {
  while (!due_.empty() && now >= due_.begin()->first) {
    const auto [service, check] = find_check(due_.begin()->second);
    const CheckDefinition& definition = check->definition;
    if (definition.target) {
      schedule(*check, Instant::max());
      ports_.probe(check->probe, *definition.target, definition.timeout);
      continue;
    }
    set_status(now, *service, *check, {CheckStatus::critical, "its TTL has run out"});
    const std::optional<Duration>& after = definition.deregisters_after;
    schedule(*check, after ? check->critical_since + *after : Instant::max());
    deregister_if_overdue(now, *service, *check);
  }
  if (now >= withdraws_at_) {
    withdraws_at_ = Instant::max();
    std::erase_if(draining_, [&](const auto& one) {
      const auto& [name, until] = one;
      if (now >= until) ports_.withdraw(name.first, name.second);
      if (now < until) withdraws_at_ = std::min(withdraws_at_, until);
      return now >= until;
    });
  }
  if (now >= saves_at_) {
    saves_at_ = Instant::max();
    for (const auto& [file, id] : std::map(unsaved_)) static_cast<void>(save(now, file, id));
  }
}

Instant Agent::timer() const {
  return std::min({due_.empty() ? Instant::max() : due_.begin()->first, withdraws_at_, saves_at_});
}

std::string Agent::host_of(const Service& service) {
  const ServiceDefinition& definition = service.definition;
  std::string host = definition.address.empty() ? service.host : definition.address;
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return host;
}

std::string Agent::address_of(const Service& service) {
  return Url{"", host_of(service), service.definition.port}.address();
}

Instance Agent::instance_of(const Service& service) const {
  const ServiceDefinition& definition = service.definition;
  const std::string address = address_of(service);
  Instance instance{.service = definition.name,
                    .id = definition.id + "@" + address,
                    .address = address,
                    .zone = label_in(definition, "zone"),
                    .version = label_in(definition, "version"),
                    .metadata = definition.meta,
                    .tags = definition.tags};
  std::erase(instance.tags, "");
  instance.runs_at_announcer = std::ranges::any_of(service.checks, [this](const Check& check) {
    const auto& target = check.definition.target;
    const std::string host = target ? registry::canonical_host(target->host) : "";
    return is_loopback(host) || config_.own_hosts.contains(host);
  });
  instance.metadata[marks::kId] = definition.id;
  if (!definition.tagged_addresses.empty()) {
    instance.metadata[marks::kTaggedAddresses] = definition.tagged_addresses;
  }
  const Check* const warns = first_with(service, CheckStatus::warning);
  if (warns != nullptr) instance.metadata[marks::kWarning] = "true";
  if (const auto& weights = definition.weights) {
    // A check that has not yet failed often enough must not take the instance out of service.
    const std::int64_t least = warns != nullptr && warns->definition.target ? 1 : 0;
    instance.weight = warns != nullptr ? std::max(weights->warning, least) : weights->passing;
  }
  if (service.maintenance) {
    instance.status = InstanceStatus::draining;
    instance.metadata[marks::kMaintenance] = *service.maintenance;
  } else if (!service.successor.empty()) {
    instance.status = InstanceStatus::down;
    instance.check_failure = doubt_text(service.successor);
  } else if (const Check* const failing = first_with(service, CheckStatus::critical)) {
    instance.status = service.was_up ? InstanceStatus::down : InstanceStatus::starting;
    if (!failing->output.empty()) {
      instance.check_failure = failing->definition.id + ": " + failing->output;
    }
  }
  return instance;
}

Agent::Change Agent::publish(Instant now, Service& service) {
  Instance instance = instance_of(service);
  const std::optional<Instance>& before = service.announced;
  Change change;
  if (before && (before->service != instance.service || before->id != instance.id)) {
    change = retire(now, *before);
    service.announced.reset();
  }
  const bool is_up = instance.status == InstanceStatus::up;
  const bool is_unknown = is_up && !std::ranges::all_of(service.checks, &Check::is_known);
  if (service.definition.port == 0 || service.is_dormant || is_unknown || before == instance)
    return change;
  service.was_up = service.was_up || is_up;
  service.announced = instance;
  draining_.erase({instance.service, instance.id});
  ports_.announce(instance);
  return instance;
}

Agent::Change Agent::retire(Instant now, Instance instance) {
  instance.status = InstanceStatus::draining;
  ports_.announce(instance);
  draining_[{instance.service, instance.id}] = now + config_.draining_time;
  withdraws_at_ = std::min(withdraws_at_, now + config_.draining_time);
  return instance;
}

std::string Agent::record_of(const Service& service) const {
  ServiceRecord record{{service.definition}, service.maintenance, config_.boot_id, service.host,
                       service.origin,       service.successor,   service.was_up};
  for (const Check& check : service.checks) record.registration.checks.push_back(check.definition);
  return encode_record(record);
}

Result<void> Agent::save(Instant now, const std::string& file, const std::string& id) {
  const auto found = services_.find(id);
  const bool is_in_use = found != services_.end() && found->second.file == file;
  Result<void> saved = is_in_use ? disk_.write(file, record_of(found->second)) : disk_.remove(file);
  if (saved) {
    unsaved_.erase(file);
    return saved;
  }
  if (unsaved_.empty()) ports_.warn("a restart would lose changes: " + saved.error().message);
  unsaved_[file] = id;
  saves_at_ = std::min(saves_at_, now + kSavePause);
  return saved;
}

}  // namespace conclave::catalog
