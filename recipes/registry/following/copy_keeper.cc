#include "conclave/registry/following/copy_keeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "conclave/base/os/file.h"
#include "conclave/base/os/stop.h"
#include "conclave/registry/following/copy_pace.h"
#include "conclave/session/await.h"
#include "conclave/session/wall_clock.h"

namespace conclave::registry {
namespace {

using namespace std::chrono_literals;

constexpr Duration kIntervalMax = 60s;

}  // namespace

CopyKeeper::CopyKeeper(std::shared_ptr<DirectoryCore> core, std::filesystem::path path)
    : core_(std::move(core)),
      path_(std::move(path)),
      thread_([this](const std::stop_token& stop) { keep(stop); }) {}

void CopyKeeper::keep(const std::stop_token& stop) {
  std::shared_ptr<const DirectoryView> written;
  CopyPace pace;
  while (!stop.stop_requested()) {
    static_cast<void>(core_->next(written, stop, core_->executor().now() + kIntervalMax));
    const DirectoryCore::State state = core_->state();
    write(state);
    written = state.view;
    sleep_for(state.live ? pace.pause_after_write(core_->executor().now()) : CopyPace::kPrompt,
              stop);
  }
  if (const DirectoryCore::State state = core_->state(); state.view != written) write(state);
}

void CopyKeeper::write(const DirectoryCore::State& state) {
  if (!state.live) return;
  Result<DirectoryCopy> copy = session::await<Result<DirectoryCopy>>(
      core_->executor(), [core = core_](auto set) { set(core->copy()); });
  if (!copy) return;
  const Duration age = core_->executor().now() - state.heard_at;
  copy->written_ms =
      session::wall_clock_ms() - std::chrono::duration_cast<std::chrono::milliseconds>(age).count();
  const Result<void> written = write_copy(path_, *copy);
  const std::lock_guard lock(mutex_);
  problem_.reset();
  if (!written) problem_ = written.error();
}

std::optional<Error> CopyKeeper::problem() const {
  const std::lock_guard lock(mutex_);
  return problem_;
}

Result<void> check_copy_path(const std::filesystem::path& path) {
  const Result<FilePlace> place = find_place(path);
  if (place && !place->in_place) return check_replaceable(place->path);
  return Error{Errc::io, "cannot write a copy of the directory to " + path.string()};
}

Duration age_of(const DirectoryCopy& copy) {
  return std::chrono::milliseconds(
      std::max<std::int64_t>(0, session::wall_clock_ms() - copy.written_ms));
}

}  // namespace conclave::registry
