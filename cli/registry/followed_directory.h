#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

#include "conclave/cli/registry/registry_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/machine/actions.h"
#include "conclave/registry/directory.h"

namespace conclave::cli {

// The directory options for which all these verbs have flags.
inline DirectoryOptions directory_options(const Arguments& arguments) {
  DirectoryOptions options;
  options.open_timeout = arguments.duration("command-timeout");
  if (arguments.has("copy")) options.copy = arguments.text("copy");
  return options;
}

// Opens a directory for a verb that runs until a signal. While the store cannot be reached and
// there is no copy, waits, and says so once.
inline Result<Directory> open_patiently(Store& store, DirectoryOptions options,
                                        const std::stop_token& stop = {}) {
  options.open_timeout =
      std::max<std::chrono::milliseconds>(options.open_timeout, std::chrono::seconds(1));
  for (bool told = false;; told = true) {
    Result<Directory> directory = Directory::open(store, options, stop);
    if (directory || stop.stop_requested()) return directory;
    if (!machine::is_transient(directory.error().code)) return directory;
    if (!told) say("waiting for the store: " + directory.error().message);
  }
}

// Says on stderr when a directory's store cannot be reached, how old its last answer is, and when
// it can be reached again. Uses a thread of its own. The directory must outlive this object.
class AbsenceWatch {
 public:
  explicit AbsenceWatch(const Directory& directory)
      : thread_([&directory](const std::stop_token& stop) { watch(directory, stop); }) {}

 private:
  static void watch(const Directory& directory, const std::stop_token& stop) {
    StoreAbsence absence;
    std::mutex mutex;
    std::condition_variable_any never;
    std::unique_lock lock(mutex);
    while (!stop.stop_requested()) {
      if (const auto news = absence.look(BootClock::now(), directory.status())) say(*news);
      never.wait_for(lock, stop, std::chrono::seconds(1), [] { return false; });
    }
  }

  std::jthread thread_;
};

}  // namespace conclave::cli
