#include "conclave/base/os/resources.h"

#include <cstdio>
#include <exception>
#include <future>
#include <new>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include <sys/eventfd.h>
#include <unistd.h>

#include "conclave/base/os/signal_mask.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave {

int needed_descriptor(int fd) {
  if (fd < 0) throw std::system_error(std::make_error_code(std::errc::too_many_files_open));
  return fd;
}

Result<void> try_to_start(const std::function<void()>& start) {
  try {
    start();
  } catch (const std::system_error& failure) {
    if (failure.code() == std::errc::resource_unavailable_try_again) {
      return Error{Errc::io, std::string("cannot start a thread") + kProcessLimitAdvice};
    }
    if (failure.code() != std::errc::too_many_files_open) throw;
    return Error{Errc::io, "too few file descriptors are left; raise ulimit -n or LimitNOFILE"};
  }
  return {};
}

Result<void> check_spare(int threads, int descriptors) {
  return try_to_start([threads, descriptors] {
    std::vector<UniqueFd> opened;
    while (std::ssize(opened) < descriptors) {
      opened.emplace_back(needed_descriptor(::eventfd(0, EFD_CLOEXEC)));
    }
    std::vector<std::jthread> started;
    std::promise<void> end;  // Its destructor releases the threads, also after an exception.
    const std::shared_future<void> ended = end.get_future();
    const ScopedSignalMask blocked;
    while (std::ssize(started) < threads) started.emplace_back([ended] { ended.wait(); });
  });
}

void exit_on_shortage(const char* program) {
  static const char* const name = program;
  static constexpr auto exit_with = [](const char* text) {
    std::fprintf(stderr, "%s: %s\n", name, text);
    ::_exit(1);
  };
  static const std::terminate_handler former = std::set_terminate([] {
    if (!std::current_exception()) former();
    try {
      exit_with(try_to_start([] { throw; }).error().message.c_str());
    } catch (const std::bad_alloc&) {
      exit_with("out of memory");
    } catch (...) {
      former();
    }
  });
}

}  // namespace conclave
