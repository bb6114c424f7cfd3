#include "conclave/mirror/driver/mirror_job.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/stop.h"
#include "conclave/mirror/copier.h"
#include "conclave/mirror/target.h"
#include "conclave/session/await.h"

namespace conclave::mirror {
namespace {

class ClientLink final : public Link {
 public:
  ClientLink(Client& client, std::stop_token stop) : client_(client), stop_(std::move(stop)) {}

  std::uint64_t cluster_id() override {
    Store& store = client_.store();
    const auto id = session::await<Result<std::uint64_t>>(
        store.executor(), [&store](const auto& set) { set(store.cluster_id()); });
    return id ? *id : 0;
  }
  Result<GetResult> get(const Get& get, Duration timeout) override {
    return client_.get(get, within(timeout));
  }
  Result<PutResult> put(const Put& put, Duration timeout) override {
    return client_.put(put, within(timeout));
  }
  Result<TxnResult> txn(const Txn& txn, Duration timeout) override {
    return client_.txn(txn, within(timeout));
  }
  Result<Grant> grant(LeaseId id, Duration ttl, Duration timeout) override {
    return client_.grant(ttl, id, within(timeout));
  }
  Result<Renewal> renew(LeaseId id, Duration timeout) override {
    return client_.renew(id, within(timeout));
  }
  Result<LeaseInfo> lease_info(LeaseId id, Duration timeout) override {
    return client_.lease_info(id, false, within(timeout));
  }
  Result<WatchNotice> next(const Watch& watch, Duration timeout) override {
    if (!watcher_) watcher_.emplace(client_.watch(watch));
    return watcher_->next(stop_, within(timeout).timeout);
  }
  void stop_watch() override { watcher_.reset(); }

 private:
  CallOptions within(Duration timeout) const {
    return {.timeout = std::chrono::ceil<std::chrono::milliseconds>(timeout), .stop = stop_};
  }

  Client& client_;
  std::stop_token stop_;
  std::optional<Watcher> watcher_;
};

class RealProcess final : public Process {
 public:
  RealProcess(std::stop_token stop, std::function<void(const std::string&)> tell, bool quiet)
      : stop_(std::move(stop)), tell_(std::move(tell)), quiet_(quiet) {}

  Instant now() override { return BootClock::now(); }
  bool is_stopped() override { return stop_.stop_requested(); }
  void pause(Duration time) override { sleep_for(time, stop_); }
  void warn(const std::string& line) override { tell_(line); }
  void inform(const std::string& line) override {
    if (!quiet_) tell_(line);
  }

 private:
  std::stop_token stop_;
  std::function<void(const std::string&)> tell_;
  bool quiet_;
};

}  // namespace

Result<void> run_job(const JobOptions& options, Client& source,
                     const std::function<void(const std::string&)>& tell,
                     const std::stop_token& stop) {
  const Options& copy = options.copy;
  RealProcess process(stop, tell, options.quiet);
  ClientLink source_link(source, stop);
  Cluster from(source_link, process, "the source", copy.prefix, copy);
  if (!options.destination) {
    const auto target = make_directory_target(process, options.to, copy.replaces, options.access);
    return Copier(from, *target, copy).run();
  }
  Result<Client> destination = Client::connect(*options.destination);
  if (!destination && options.to.contains(':')) return destination.error();
  if (!destination) {
    return Error{Errc::invalid_argument, "--to: " + options.to +
                                             " is no endpoint, such as 10.1.0.1:2379, and no "
                                             "directory; for a new directory write " +
                                             options.to + "/"};
  }
  ClientLink destination_link(*destination, stop);
  return Copier(from, *make_cluster_target(destination_link, from, copy, random_seed()), copy)
      .run();
}

}  // namespace conclave::mirror
