#include "conclave/http/directory_source.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace conclave::http {

Result<void> DirectorySource::open(Store& store, const DirectoryOptions& options,
                                   const std::stop_token& stop) {
  Result<Directory> opened = open_with_retries(store, options, log_.warn, stop);
  if (!opened) return opened.error();
  reporter_.emplace(store, directory_.emplace(*std::move(opened)), log_.warn);
  return {};
}

Monitor DirectorySource::monitor() const {
  return {[this] { return health(); },
          [this](MetricsText& text) {
            add_metrics(text);
            if (own_metrics_) own_metrics_(text);
          }};
}

Result<void> DirectorySource::serve_monitor(const std::optional<Url>& url) {
  if (!url) return {};
  auto bound = Server::bind({.url = *url});
  if (!bound) return bound.error();
  server_ = *std::move(bound);
  Result<void> started = server_->start(with_monitoring(*server_, monitor()));
  if (started) log_.inform("has /health and /metrics on " + server_->url().address());
  return started;
}

Health DirectorySource::health() const {
  const Directory* const directory = ready_;
  if (directory == nullptr) return {false, "the registry has not been read yet"};
  const DirectoryStatus status = directory->status();
  const bool is_current = !is_cut_off(status);
  if (status.problem) return {true, "serves the last view: " + status.problem->message, is_current};
  return {true, status.live ? "" : "serves the copy: the store has not answered yet", is_current};
}

void DirectorySource::add_metrics(MetricsText& text) const {
  const Directory* const directory = ready_;
  text.gauge("conclave_registry_has_view", "1 once the registry has been read.",
             directory != nullptr ? 1 : 0);
  if (directory == nullptr) return;
  const DirectoryStatus status = directory->status();
  const auto view = directory->view();
  std::size_t all = 0;
  std::size_t available = 0;
  std::ptrdiff_t missing = 0;
  for (const auto& [name, service] : view->services()) {
    all += service->instances().size();
    available += service->available().size();
    missing += std::ranges::count_if(service->available(), &KnownInstance::missing);
  }
  text.gauge("conclave_registry_view_age_seconds",
             "Time since the store last answered; below 6 while all is well.",
             std::chrono::duration<double>(status.age).count());
  text.gauge("conclave_registry_services", "Services with an instance.",
             static_cast<double>(view->services().size()));
  text.gauge("conclave_registry_instances", "Instances.", static_cast<double>(all));
  text.gauge("conclave_registry_available_instances", "Instances that get requests.",
             static_cast<double>(available));
  text.gauge("conclave_registry_missing_instances",
             "Instances that have vanished from the store, and still get requests.",
             static_cast<double>(missing));
  text.gauge("conclave_registry_unreadable_keys", "Keys of the registry that are left out.",
             static_cast<double>(view->unreadable().size()));
  text.counter("conclave_registry_reloads_total", "Times that the whole registry was read again.",
               static_cast<double>(status.reloads));
}

}  // namespace conclave::http
