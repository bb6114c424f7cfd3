#include "conclave/render/driver/source.h"

#include <algorithm>
#include <set>

#include "conclave/base/os/stop.h"
#include "conclave/machine/actions.h"

namespace conclave::render {
namespace {

// The store's "invalid argument" is a refusal, not a wrong command line.
Error as_refusal(Error error) {
  if (error.code == Errc::invalid_argument) error.code = Errc::refused;
  return error;
}

}  // namespace

Source::Source(Client& client, SourceOptions options, TellOperator tell)
    : client_(client), options_(std::move(options)), tell_(std::move(tell)) {}

Result<void> Source::open(Template::Data data, const std::stop_token& stop) {
  if (data != Template::Data::keys) {
    if (Result<void> opened = open_services(stop); !opened) return opened;
  }
  if (!options_.prefix) return {};
  const Result<void> read = options_.once ? read_keys(stop) : follow_keys(stop);
  return read ? read : as_refusal(read.error());
}

Result<void> Source::open_services(const std::stop_token& stop) {
  DirectoryOptions options = options_.directory;
  if (options_.services.size() == 1) options.service = options_.services.front();
  Result<Directory> opened = options_.once ? Directory::open(client_, options, stop)
                                           : open_patiently(client_, options, tell_, stop);
  if (!opened) return opened.error();
  const Directory& directory = directory_.emplace(std::move(*opened));
  view_ = directory.view();
  if (!options_.once) {
    reporter_.emplace(client_, directory, tell_,
                      std::set<std::string>(options_.services.begin(), options_.services.end()));
  } else if (const auto line = OutageReport().look(BootClock::now(), directory.status())) {
    tell_(*line);
  }
  return {};
}

Result<void> Source::read_keys(const std::stop_token& stop) {
  const auto range = machine::FollowOptions::of_prefix(keys_.prefix);
  auto found = client_.get({.key = range.key, .range_end = range.range_end}, {.stop = stop});
  if (!found) return found.error();
  keys_.collect(machine::Loaded{.kvs = std::move(found->kvs)});
  apply_changes();
  return {};
}

template <class Wait>
std::pair<std::optional<Error>, bool> Source::wait_for_update(const std::stop_token& stop,
                                                              const Wait& wait) {
  std::unique_lock lock(mutex_);
  std::stop_source updated = updated_;
  lock.unlock();
  const std::stop_callback stopped(stop, [&updated] { updated.request_stop(); });
  wait(updated.get_token());
  lock.lock();
  updated_ = {};
  return {keys_.problem, keys_.has_changes()};
}

Result<void> Source::follow_keys(const std::stop_token& stop) {
  const auto collect = [this](machine::FollowUpdate update) {
    const std::lock_guard lock(mutex_);
    keys_.collect(std::move(update));
    updated_.request_stop();
  };
  follower_.emplace(client_, machine::FollowOptions::of_prefix(keys_.prefix), collect).start();
  for (bool is_reported = false; !stop.stop_requested();) {
    const auto [problem, has_keys] = wait_for_update(
        stop, [](const std::stop_token& updated) { sleep_for(Duration::max(), updated); });
    if (has_keys) {
      apply_changes();
      return {};
    }
    if (!problem) continue;
    if (!machine::is_transient(problem->code)) return *problem;
    if (!std::exchange(is_reported, true)) tell_("waiting for the store: " + problem->message);
  }
  return Error{Errc::cancelled, "interrupted"};
}

void Source::apply_changes() {
  const std::lock_guard lock(mutex_);
  keys_.apply();
}

RenderInput Source::input() const {
  RenderInput input{.services = options_.services,
                    .view = view_,
                    .prefix = keys_.prefix,
                    .keys = options_.prefix ? &keys_.values : nullptr,
                    .selection = options_.selection};
  if (options_.services.empty()) return input;
  // The other services must cost a round nothing.
  DirectoryView::Services named;
  for (const std::string& name : options_.services) {
    auto service = view_->service(name);
    if (!service->instances().empty()) named.emplace(name, std::move(service));
  }
  input.view = std::make_shared<const DirectoryView>(view_->revision(), std::move(named),
                                                     std::vector<std::string>());
  return input;
}

bool Source::wait_for_services(const std::stop_token& stop, Instant deadline) {
  if (!directory_) {
    sleep_for(deadline - BootClock::now(), stop);
    return false;
  }
  // The view is taken even after a stop, or keys that change all the time would hold it up.
  static_cast<void>(directory_->next(view_, stop, deadline));
  const auto before = std::exchange(view_, directory_->view());
  if (before == view_) return false;
  const std::vector<std::string> changed = changed_services(*before, *view_);
  return std::ranges::any_of(changed, [this](const std::string& name) {
    return options_.services.empty() || std::ranges::count(options_.services, name) > 0;
  });
}

void Source::wait(const std::stop_token& stop, Instant deadline) {
  for (bool has_changed = false;
       !has_changed && !stop.stop_requested() && BootClock::now() < deadline;) {
    const auto [problem, has_keys] = wait_for_update(stop, [&](const std::stop_token& updated) {
      has_changed = wait_for_services(updated, deadline);
    });
    if (std::exchange(has_reported_problem_, problem.has_value()) != problem.has_value()) {
      tell_(problem ? "the keys cannot be read, and may be out of date: " + problem->message
                    : "the store answers again");
      // Another store may have taken its place, and the follower's samples would take a while.
      if (!problem && follower_) follower_->reload();
    }
    if (!has_keys) continue;
    sleep_for(options_.directory.publish_interval, stop);
    apply_changes();
    has_changed = true;
  }
}

}  // namespace conclave::render
