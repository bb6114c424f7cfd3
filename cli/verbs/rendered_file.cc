#include "conclave/cli/verbs/rendered_file.h"

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/file.h"
#include "conclave/cli/verbs/repeated_command.h"
#include "conclave/runner/guardian/unique_fd.h"

namespace conclave::cli {
namespace {

Error cannot_write(const std::string& path) {
  return {Errc::io, "cannot write " + path + ": " + std::generic_category().message(errno)};
}

Result<void> run(GuardedCommand& line, const char* flag, const std::string& file,
                 std::chrono::milliseconds timeout, const std::stop_token& stop) {
  const Instant deadline = timeout.count() > 0 ? BootClock::now() + timeout : Instant::max();
  const CommandEnd end = run_once(line, {{"CONCLAVE_FILE", file}}, stop, deadline);
  const std::string what(flag);
  if (stop.stop_requested()) return Error{Errc::cancelled, what + " was interrupted"};
  if (!end.started) return Error{Errc::refused, what + " cannot be run"};
  if (BootClock::now() >= deadline) {
    return Error{Errc::refused, what + " took longer than --exec-timeout, and was ended"};
  }
  if (WIFEXITED(end.wait_status) && WEXITSTATUS(end.wait_status) == 0) return {};
  const int status =
      WIFEXITED(end.wait_status) ? WEXITSTATUS(end.wait_status) : 128 + WTERMSIG(end.wait_status);
  return Error{Errc::refused, what + " has ended with " + std::to_string(status)};
}

Result<void> write_in_place(const std::string& path, std::string_view text,
                            const std::stop_token& stop) {
  const auto open_now = [&path] {
    return UniqueFd(::open(path.c_str(), O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC));
  };
  UniqueFd file = open_now();
  // The FIFO has no reader yet. A blocking open() would not return when a stop is requested.
  while (!file.valid() && errno == ENXIO && std::filesystem::is_fifo(path)) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "interrupted"};
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    file = open_now();
  }
  if (!file.valid() || ::fcntl(file.get(), F_SETFL, O_APPEND) != 0) return cannot_write(path);
  while (!text.empty()) {
    const ssize_t size = ::write(file.get(), text.data(), text.size());
    if (size < 0 && errno != EINTR) return cannot_write(path);
    if (size > 0) text.remove_prefix(static_cast<std::size_t>(size));
  }
  return {};
}

}  // namespace

Result<RenderedFile> RenderedFile::prepare(const Invocation& invocation, std::string path) {
  // Absolute, because the shell lines get this path and may change their directory.
  std::error_code unknown;  // the path then stays relative
  const auto whole = std::filesystem::absolute(path, unknown);
  const Result<FilePlace> place = find_place(unknown ? std::filesystem::path(path) : whole);
  if (!place) return place.error();
  if (place->in_place && invocation.arguments.has("check")) {
    return Error{Errc::invalid_argument,
                 "--check needs a file that can be replaced, and " + path + " is none"};
  }
  // An unwritable path is fatal only at startup. Later, `render` retries failed writes.
  if (!place->in_place) {
    if (Result<void> good = check_replaceable(place->path); !good) return good.error();
  } else if (::access(place->path.c_str(), W_OK) != 0) {
    return cannot_write(path);
  }
  RenderedFile file(unknown ? std::move(path) : whole.string());
  file.timeout_ = invocation.arguments.duration("exec-timeout");
  for (const auto& [flag, line] :
       {std::pair("check", &file.check_), std::pair("exec", &file.exec_)}) {
    if (!invocation.arguments.has(flag)) continue;
    // Processes that the shell lines leave behind, such as a gateway, run on.
    auto prepared =
        GuardedCommand::prepare({"/bin/sh", "-c", invocation.arguments.text(flag)},
                                {.leave_running = true, .repeated = true}, invocation.command_line);
    if (!prepared) return prepared.error();
    line->emplace(std::move(*prepared));
  }
  return file;
}

Result<bool> RenderedFile::write(const std::string& text, const std::stop_token& stop) {
  // A symbolic link may have changed since the last call.
  const Result<FilePlace> place = find_place(path_);
  if (!place) return place.error();
  if (place->in_place) {
    if (written_ == text) return false;
    if (Result<void> good = write_in_place(path_, text, stop); !good) return good.error();
    written_ = text;
    return true;
  }
  if (const Result<std::string> old = read_file(place->path); old && *old == text) return false;
  const std::string fresh = successor_path(place->path);
  Result<void> good = write_successor(fresh, place->path, text);
  if (good && check_) good = run(*check_, "--check", fresh, timeout_, stop);
  if (good) good = rename_over(fresh, place->path);
  std::error_code ignored;
  if (!good) std::filesystem::remove(fresh, ignored);
  if (!good) return good.error();
  return true;
}

Result<RenderedFile::Replacement> RenderedFile::replace(const std::string& text,
                                                        const std::stop_token& stop) {
  const Result<bool> changed = write(text, stop);
  if (!changed) return changed.error();
  if (*changed) told_ = false;
  Replacement done{.is_new = *changed};
  if (!told_ && exec_) {
    if (Result<void> good = run(*exec_, "--exec", path_, timeout_, stop); !good) {
      done.exec_error = good.error();
      return done;
    }
  }
  told_ = true;
  return done;
}

}  // namespace conclave::cli
