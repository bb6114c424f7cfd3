#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/registry/directory_view.h"
#include "conclave/session/handler.h"
#include "conclave/store/store.h"

namespace conclave {

namespace registry {
class CopyKeeper;
class DirectoryCore;
}  // namespace registry

struct DirectoryOptions {
  std::string service{};  // empty: all services
  // The file in which the directory caches its state, so that it can start during a store outage.
  // Each directory needs its own file. Delete it when you restore the store from a backup that
  // keeps the cluster's id and revisions, because the directory cannot detect that. If the file is
  // not such a cache, open() fails and leaves it untouched. In a namespace, the file's name gets
  // an ending that stands for the namespace. Empty: no cache.
  std::filesystem::path copy{};
  // How long open() waits for the store; with a copy, a second at most.
  std::chrono::milliseconds open_timeout{5000};
  // The minimum time between views. The directory publishes the first change after an idle period
  // at once, and delays later changes by up to this long to batch them. Unless it is 0, a
  // change in a very large service is followed by a longer pause: 1 ms for each 1,000 instances.
  std::chrono::milliseconds publish_interval{10};

  // An instance announces its withdrawal first, whereas a dead one just vanishes when its lease
  // expires. If the store may be at fault, the directory keeps showing it, marked `missing`, until
  // it returns or `keep_for` has passed (0 disables this). It keeps every instance that vanishes
  // right after a store outage, or that a restored or wiped store does not have. If the last
  // instances vanish of a service that once had `keep_min`, it keeps them until another is up.
  // With `is_for_gateway`, it also keeps them beside living ones, when at least `keep_min`
  // instances, and at least `keep_percent` of the service's available ones, vanish.
  int keep_percent = 50;
  int keep_min = 3;
  std::chrono::milliseconds keep_for{60'000};

  // The views have only the instances that match. The rule above counts all of a service.
  InstanceSelector selector{};

  // Set this in a process that routes many clients' requests, at some cost to the store. The
  // directory then asks the store every second instead of every five, and so leaves a silent member
  // sooner. If it follows one service, it also reads the others while instances are missing, and
  // drops those whose address another service has got.
  bool is_for_gateway = false;

  // If true, open() returns at once, also during an outage. Until the store or the copy has been
  // read, view() is nullptr, next(nullptr) waits, and status() has any refusal by the store.
  bool in_background = false;
};

struct DirectoryStatus {
  // False: the store has not answered since open(), and all that is known is from the copy.
  bool live = false;
  // The time since the store last answered, or else since the copy was written or since open(). The
  // view can be that old. While all is well it stays below 6 s.
  std::chrono::milliseconds age{};
  // Why the store does not answer, or why the copy cannot be written.
  std::optional<Error> problem{};
  // How often the directory could not resume by revision and read everything again, as after a
  // compaction, or when the store was restored or replaced.
  std::uint64_t reloads = 0;
};

// A copy of the store's registry in this process's memory. It shows which instances offer a
// service, as they announce it with a Registry (registry.h).
//
// Promises: each view is the store's registry at one revision, except for instances that are
// `missing` and for those that a backup has brought back after they had left. Views follow each
// other in the order of revisions. A lost connection costs nothing but time; what happened
// meanwhile comes later, or the registry is read again if the store has compacted it, or was
// restored from a backup. While the store is away the last view stays, and status() tells its age.
// Keys that cannot be read are left out and named in unreadable().
//
// Caveat: a directory always lags a little, so an instance that it shows may be gone. Retry a
// failed request on another instance.
//
// Threads: any. Lifetime: the Client (or Store) should outlive it.
//
//   Result<Directory> directory = Directory::open(client, {.service = "web"});
//   if (!directory) return directory.error();
//   std::shared_ptr<const DirectoryView> seen = directory->view();
//   while (seen) {
//     write_configuration(seen->service("web")->available());
//     auto next = directory->next(seen, stop);
//     seen = next ? *next : nullptr;
//   }
class Directory {
 public:
  // Blocks until the directory has a view. It uses the disk copy if the store does not respond in
  // time. Errors: timed_out, unavailable: the store did not respond, and the copy is absent or
  // unusable (the message says why); permission_denied and other refusals by the store; cancelled;
  // invalid_argument, which names the option; io: the copy's folder is not writable, or no thread
  // can be started to write it.
  static Result<Directory> open(Store& store, DirectoryOptions options = {},
                                std::stop_token stop = {});

  Directory(Directory&& other) noexcept;
  Directory& operator=(Directory&& other) noexcept;
  ~Directory();

  // The newest view; nullptr only with `in_background`. Takes a lock briefly: see DirectoryReader.
  std::shared_ptr<const DirectoryView> view() const;
  // Blocks until the newest view differs from `seen`, and returns it. It skips intermediate views;
  // changes() and changed_services() list the differences. Errors: cancelled: `stop` was requested;
  // timed_out: `deadline` has passed.
  Result<std::shared_ptr<const DirectoryView>> next(
      const std::shared_ptr<const DirectoryView>& seen, std::stop_token stop = {},
      std::optional<Instant> deadline = {}) const;

  // next() with a handler instead of a waiting thread; see session/handler.h.
  void async_next(std::shared_ptr<const DirectoryView> seen, AsyncOptions options,
                  Handler<std::shared_ptr<const DirectoryView>> done) const;

  DirectoryStatus status() const;

 private:
  friend class DirectoryReader;
  Directory(std::shared_ptr<registry::DirectoryCore> core,
            std::unique_ptr<registry::CopyKeeper> keeper);
  void close();

  std::shared_ptr<registry::DirectoryCore> core_;
  std::unique_ptr<registry::CopyKeeper> keeper_;
  Instant copied_at_{};  // when the copy loaded at startup was last up to date
};

// The newest view for one thread that asks for it often, such as for each request. view() takes no
// lock and writes to no memory that other threads use, unless the view has changed since the last
// call.
//
// Not thread-safe: each thread needs its own. The Directory may be destroyed first: then the last
// view stays.
class DirectoryReader {
 public:
  explicit DirectoryReader(const Directory& directory);

  // Valid until the next call.
  const std::shared_ptr<const DirectoryView>& view() CONCLAVE_LIFETIME_BOUND;

 private:
  std::shared_ptr<registry::DirectoryCore> core_;
  std::uint64_t version_ = 0;
  std::shared_ptr<const DirectoryView> view_;
};

struct LookupOptions {
  std::string service{};        // empty: all services
  InstanceSelector selector{};  // the view has only the instances that match
  std::chrono::milliseconds timeout{5000};
};

// Reads the registry once, with a single request, and returns the view that a Directory opened at
// that moment would have. Operators' overrides are applied. No instance is `missing`, because only
// a Directory remembers instances that have vanished. Every call asks the cluster, so a program
// that needs an instance for each of its requests should keep a Directory instead.
//
// Blocks. Errors: timed_out, unavailable: the store did not respond; permission_denied and other
// refusals by the store; cancelled; invalid_argument, which names the option. A service without
// instances is no error.
//
//   auto view = look_up_service(client, {.service = "db"});
//   if (!view) return view.error();
//   for (const InstancePointer& one : (*view)->service("db")->available()) use(one->instance);
Result<std::shared_ptr<const DirectoryView>> look_up_service(Store& store,
                                                             const LookupOptions& options,
                                                             std::stop_token stop = {});

}  // namespace conclave
