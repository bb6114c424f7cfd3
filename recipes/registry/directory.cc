#include "conclave/registry/directory.h"

#include <algorithm>
#include <mutex>
#include <thread>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/os/file.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/timeout.h"
#include "conclave/machine/own_thread.h"
#include "conclave/registry/following/directory_core.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/wall_clock.h"
#include "conclave/store/patience.h"

namespace conclave::registry {

// Writes a directory's copy to disk from a background thread: after each change, at the pace of
// CopyPace, and otherwise every minute to refresh the copy's timestamp. Destroying it writes
// the last state, too.
class CopyKeeper {
 public:
  CopyKeeper(std::shared_ptr<DirectoryCore> core, std::filesystem::path path)
      : core_(std::move(core)),
        writer_(std::move(path)),
        thread_(thread_without_signals<std::jthread>(
            [this](const std::stop_token& stop) { keep(stop); })) {}

  std::optional<Error> problem() const {
    const std::lock_guard lock(mutex_);
    return problem_;
  }

 private:
  static constexpr Duration kIntervalMax = std::chrono::minutes(1);
  static constexpr Duration kCopyTimeout = std::chrono::seconds(2);

  void keep(const std::stop_token& stop);
  void write(const DirectoryCore::State& state);

  std::shared_ptr<DirectoryCore> core_;
  CopyWriter writer_;
  mutable std::mutex mutex_;
  std::optional<Error> problem_;  // under mutex_
  std::jthread thread_;           // last, since it uses the others until it is joined
};

void CopyKeeper::keep(const std::stop_token& stop) {
  std::shared_ptr<const DirectoryView> written;
  CopyPace pace;
  while (!stop.stop_requested()) {
    static_cast<void>(core_->next(written, stop, core_->executor().now() + kIntervalMax));
    if (stop.stop_requested() && is_blocked(core_->executor())) break;
    const DirectoryCore::State state = core_->state();
    write(state);
    written = state.view;
    sleep_for(state.live ? pace.pause_after_write(core_->executor().now()) : CopyPace::kPrompt,
              stop);
  }
  // The directory's destructor is waiting, and a blocked loop would not provide the copy.
  if (is_blocked(core_->executor())) return;
  if (const DirectoryCore::State state = core_->state(); state.view != written) write(state);
}

void CopyKeeper::write(const DirectoryCore::State& state) {
  if (!state.live) return;
  Result<DirectoryCopy> copy = session::await<Result<DirectoryCopy>>(
      core_->executor(), [core = core_](auto set) { set(core->copy()); },
      {.deadline = core_->executor().now() + kCopyTimeout});
  if (!copy) return;
  const Duration age = core_->executor().now() - state.heard_at;
  copy->written_ms =
      session::wall_clock_ms() - std::chrono::duration_cast<std::chrono::milliseconds>(age).count();
  const Result<void> written = writer_.write(*std::move(copy));
  const std::lock_guard lock(mutex_);
  problem_.reset();
  if (!written) problem_ = written.error();
}

}  // namespace conclave::registry

namespace conclave {
namespace {

using registry::DirectoryConfig;
using registry::DirectoryCopy;
using registry::DirectoryCore;

constexpr Duration kWaitWithCopy = std::chrono::seconds(1);

// Errors: io: `path` is a directory or a device, or no file can be made beside it.
Result<void> check_copy_path(const std::filesystem::path& path) {
  const Result<FilePlace> place = find_place(path);
  if (place && !place->in_place) return check_replaceable(place->path);
  return Error{Errc::io, "cannot write a copy of the directory to " + path.string()};
}

// The time since the copy was up to date, by the wall clock; never below 0.
Duration age_of(const DirectoryCopy& copy) {
  return std::chrono::milliseconds(
      std::max<std::int64_t>(0, session::wall_clock_ms() - copy.written_ms));
}

Result<DirectoryConfig> config_of(const DirectoryOptions& options) {
  const auto wrong = [](const char* what) { return Error{Errc::invalid_argument, what}; };
  if (!options.service.empty()) {
    if (Result<void> good = session::check_part("service", options.service); !good) {
      return good.error();
    }
  }
  if (options.keep_percent < 0 || options.keep_percent > 99) {
    return wrong("keep_percent must be from 0 to 99");
  }
  if (options.keep_min < 1) return wrong("keep_min must be 1 or more");
  if (options.keep_for.count() < 0) return wrong("keep_for must not be below 0");
  if (options.publish_interval.count() < 0) return wrong("publish_interval must not be below 0");
  if (!options.copy.empty()) {
    if (Result<void> good = check_copy_path(options.copy); !good) return good.error();
  }
  DirectoryConfig config;
  config.service = options.service;
  config.publish_interval = Timeout(options.publish_interval).length();
  config.keep = {options.keep_percent, options.keep_min, Timeout(options.keep_for).length()};
  config.keep.needs_empty_list = !options.is_for_gateway;
  config.selector = options.selector;
  config.is_for_gateway = options.is_for_gateway;
  return config;
}

// The copy on disk. Errors: refused: the file is not a copy; any other: the copy cannot be used.
Result<DirectoryCopy> copy_for(const DirectoryOptions& options) {
  Result<DirectoryCopy> copy = registry::read_copy(options.copy);
  if (!copy || copy->prefix == registry::followed_prefix(options.service)) return copy;
  return Error{Errc::corrupt, options.copy.string() + " is a copy of other services"};
}

}  // namespace

Result<Directory> Directory::open(Store& store, DirectoryOptions options, std::stop_token stop) {
  if (!store.executor().runs_here()) return forked_child_error();
  if (machine::is_own_thread(store.executor())) return own_thread_error();
  Result<DirectoryConfig> config = config_of(options);
  if (!config) return config.error();
  std::optional<DirectoryCopy> copy;
  std::string no_copy;  // why there is none
  if (!options.copy.empty()) {
    options.copy = registry::copy_path(options.copy, store.key_namespace());
    Result<DirectoryCopy> found = copy_for(options);
    if (!found && found.error().code == Errc::refused) {
      return Error{Errc::io, found.error().message};
    }
    if (found) copy = std::move(*found);
    if (!found) no_copy = "; " + found.error().message;
  }
  const bool has_copy = copy.has_value();
  const Duration age = has_copy ? age_of(*copy) : Duration(0);
  const Instant begun = store.executor().now();
  Duration patience = Timeout(options.open_timeout).length();
  if (has_copy) patience = std::min(patience, kWaitWithCopy);

  const auto core = std::make_shared<DirectoryCore>(store, std::move(*config), std::move(copy),
                                                    age < Timeout(options.keep_for).length());
  store.executor().post([core] { core->start(); });
  Directory directory(core, nullptr);
  directory.copied_at_ = begun - age;
  const bool told = !options.in_background && core->wait_until_live(stop, begun + patience);
  const DirectoryCore::State state = core->state();
  if (!state.view && !options.in_background) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "opening the directory was cancelled"};
    CONCLAVE_CHECK(!told || state.problem, "a live directory has a view");
    Error error = state.problem.value_or(Error{Errc::timed_out, "no answer from the cluster"});
    error.message += no_copy;
    return error;
  }
  if (!options.copy.empty()) {
    const Result<void> started = try_to_start(
        [&] { directory.keeper_ = std::make_unique<registry::CopyKeeper>(core, options.copy); });
    if (!started) return started.error();
  }
  return directory;
}

Directory::Directory(std::shared_ptr<DirectoryCore> core,
                     std::unique_ptr<registry::CopyKeeper> keeper)
    : core_(std::move(core)), keeper_(std::move(keeper)) {}
Directory::Directory(Directory&&) noexcept = default;
Directory& Directory::operator=(Directory&& other) noexcept {
  if (this != &other) {
    close();
    core_ = std::move(other.core_);
    keeper_ = std::move(other.keeper_);
    copied_at_ = other.copied_at_;
  }
  return *this;
}
Directory::~Directory() {
  close();
}

void Directory::close() {
  // The keeper's thread may be waiting for a task, so a task should not wait for that thread. If
  // no other thread can do so, the keeper gives up after kCopyTimeout.
  if (keeper_ && machine::is_own_thread(core_->executor())) {
    static_cast<void>(try_to_start([this] {
      thread_without_signals<std::thread>([keeper = std::move(keeper_)] {}).detach();
    }));
  }
  keeper_.reset();
  if (core_) core_->executor().post([core = core_] { core->stop(); });
  core_.reset();
}

std::shared_ptr<const DirectoryView> Directory::view() const {
  return core_->view();
}

Result<std::shared_ptr<const DirectoryView>> Directory::next(
    const std::shared_ptr<const DirectoryView>& seen, std::stop_token stop,
    std::optional<Instant> deadline) const {
  return machine::explain_early_timeout(core_->executor(), deadline,
                                        core_->next(seen, stop, deadline));
}

void Directory::async_next(std::shared_ptr<const DirectoryView> seen, AsyncOptions options,
                           Handler<std::shared_ptr<const DirectoryView>> done) const {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  // The core keeps the wait, so a plain pointer to it is enough.
  wait.attempt = [core = core_.get(), seen = std::move(seen), done] {
    std::shared_ptr<const DirectoryView> newest = core->view();
    if (newest == seen) return false;
    done(std::move(newest));
    return true;
  };
  wait.fail = std::move(done);
  core_->executor().post(
      [core = core_, wait = std::move(wait)]() mutable { core->add_wait(std::move(wait)); });
}

DirectoryStatus Directory::status() const {
  const DirectoryCore::State state = core_->state();
  const Instant fresh_at = state.live ? state.heard_at : copied_at_;
  DirectoryStatus status;
  status.live = state.live;
  status.age =
      std::chrono::duration_cast<std::chrono::milliseconds>(core_->executor().now() - fresh_at);
  status.reloads = state.reloads;
  status.problem = state.problem;
  if (!status.problem && keeper_) status.problem = keeper_->problem();
  return status;
}

DirectoryReader::DirectoryReader(const Directory& directory) : core_(directory.core_) {}

const std::shared_ptr<const DirectoryView>& DirectoryReader::view() {
  const std::uint64_t version = core_->version();
  if (version != version_) {
    view_ = core_->view();
    version_ = version;
  }
  return view_;
}

Result<std::shared_ptr<const DirectoryView>> look_up_service(Store& store,
                                                             const LookupOptions& options,
                                                             std::stop_token stop) {
  const Result<DirectoryConfig> config =
      config_of({.service = options.service, .selector = options.selector});
  if (!config) return config.error();
  const std::string prefix = registry::followed_prefix(config->service);
  const session::ScopedCallLimit limit(std::nullopt, std::move(stop));
  const Result<GetResult> keys = session::read(
      store, {.key = prefix, .range_end = prefix_end(prefix)}, Timeout(options.timeout).length());
  if (!keys) return keys.error();
  registry::DirectoryState state(config->keep, config->selector);
  state.load(store.executor().now(), keys->revision, keys->kvs);
  return state.view();
}

}  // namespace conclave
