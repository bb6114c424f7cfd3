#include "conclave/cli/bridges/serving.h"

#include <chrono>
#include <condition_variable>
#include <string>
#include <utility>

#include <sys/resource.h>

#include "conclave/cli/signals.h"

namespace conclave::cli {

Result<Url> listen_url(const Arguments& arguments, std::string_view flag) {
  const std::string text = arguments.text(flag);
  Result<Url> url = parse_url((text.starts_with(':') ? "http://0.0.0.0" : "http://") + text);
  if (url) return url;
  return Error{Errc::invalid_argument, "--" + std::string(flag) + ": \"" + text +
                                           "\" is not of the form HOST:PORT, as 127.0.0.1:8080"};
}

Result<std::optional<tls::Files>> listen_tls(const Arguments& arguments) {
  if (!arguments.has("cert-file") && !arguments.has("key-file") &&
      !arguments.has("trusted-ca-file")) {
    return std::optional<tls::Files>();
  }
  tls::Files files{.certificate = arguments.text("cert-file"),
                   .private_key = arguments.text("key-file"),
                   .trusted_ca = arguments.text("trusted-ca-file"),
                   .require_client_certificate = arguments.has("trusted-ca-file")};
  if (files.certificate.empty() || files.private_key.empty()) {
    return Error{Errc::invalid_argument, "TLS needs both --cert-file and --key-file"};
  }
  if (files.require_client_certificate && files.trusted_ca.empty()) {
    return Error{Errc::invalid_argument, "--trusted-ca-file names no file"};
  }
  files.on_refused = [](const std::string& why) { say(why); };
  return std::optional(std::move(files));
}

Result<std::unique_ptr<http::Server>> bind_http(const Arguments& arguments, std::string_view flag,
                                                std::optional<tls::Files> tls) {
  Result<Url> url = listen_url(arguments, flag);
  if (!url) return url.error();
  // The usual soft limit of 1,024 is less than one Prometheus with many services needs.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  return http::Server::bind({.url = *std::move(url), .tls = std::move(tls)});
}

int run_serving(const Arguments& arguments,
                const std::function<int(Client& client, const std::stop_token& stop)>& serve) {
  // This may ask for a password, which ^C must be able to end.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  ignore_broken_pipes();
  StopOnSignal stop(signals);
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    return client ? serve(*client, stop.token()) : fail(client.error());
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

void wait_for_stop(const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, stop, [] { return false; });
}

std::shared_ptr<void> DirectoryMonitor::show(const Directory& directory) {
  const std::lock_guard lock(mutex_);
  directory_ = &directory;
  return {nullptr, [this](void*) {
            const std::lock_guard hiding(mutex_);
            directory_ = nullptr;
          }};
}

http::Monitor DirectoryMonitor::monitor(std::function<void(MetricsText&)> more) const {
  return {[this] { return health(); },
          [this, more = std::move(more)](MetricsText& text) {
            add_metrics(text);
            if (more) more(text);
          }};
}

http::Health DirectoryMonitor::health() const {
  const std::lock_guard lock(mutex_);
  if (directory_ == nullptr) return {false, "the registry has not been read yet"};
  const DirectoryStatus status = directory_->status();
  if (status.problem) return {true, "serves the last view: " + status.problem->message};
  return {true, status.live ? "" : "serves the copy: the store has not answered yet"};
}

void DirectoryMonitor::add_metrics(MetricsText& text) const {
  const std::lock_guard lock(mutex_);
  text.gauge("conclave_registry_has_view", "1 once the registry has been read.",
             directory_ != nullptr ? 1 : 0);
  if (directory_ == nullptr) return;
  const DirectoryStatus status = directory_->status();
  const auto view = directory_->view();
  std::size_t all = 0;
  std::size_t available = 0;
  for (const auto& [name, service] : view->services()) {
    all += service->instances().size();
    available += service->available().size();
  }
  text.gauge("conclave_registry_view_age_seconds",
             "Time since the store last answered; below 6 while all is well.",
             std::chrono::duration<double>(status.age).count());
  text.gauge("conclave_registry_services", "Services with an instance.",
             static_cast<double>(view->services().size()));
  text.gauge("conclave_registry_instances", "Instances.", static_cast<double>(all));
  text.gauge("conclave_registry_available_instances", "Instances that get requests.",
             static_cast<double>(available));
  text.gauge("conclave_registry_unreadable_keys", "Keys of the registry that are left out.",
             static_cast<double>(view->unreadable().size()));
  text.counter("conclave_registry_reloads_total", "Times that the whole registry was read again.",
               static_cast<double>(status.reloads));
}

}  // namespace conclave::cli
