#include "conclave/cli/bridges/render_source.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include <netdb.h>
#include <sys/socket.h>

#include "conclave/base/bytes.h"
#include "conclave/base/os/resolver.h"
#include "conclave/cli/registry/followed_directory.h"
#include "conclave/cli/registry/selector_flags.h"

namespace conclave::cli {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLookupsAtOnce = 16;
constexpr auto kLookupTimeout = 2s;
constexpr auto kAnswerAge = 5s;
constexpr Duration kProbeInterval = 5s;
// Keys and values are compared with the store's in pieces of this size, at 1 kB a second at most.
constexpr std::size_t kComparedBytes = 4096;
constexpr Duration kPausePerByte = 1ms;

class Services final : public RenderSource {
 public:
  Services(Directory directory, std::vector<std::string> names, std::string selection, bool once)
      : directory_(std::move(directory)),
        names_(std::move(names)),
        selection_(std::move(selection)),
        view_(directory_.view()) {
    if (!once) {
      absence_.emplace(directory_);
    } else if (const auto news = StoreAbsence().look(BootClock::now(), directory_.status())) {
      say(*news);
    }
  }

  render::RenderInput input() const override {
    if (names_.empty()) return {.view = view_, .selection = selection_};
    // The other services must cost a round nothing.
    DirectoryView::Services named;
    for (const std::string& name : names_) {
      auto service = view_->service(name);
      if (!service->instances().empty()) named.emplace(name, std::move(service));
    }
    return {.services = names_,
            .view = std::make_shared<const DirectoryView>(view_->revision(), std::move(named),
                                                          std::vector<std::string>()),
            .selection = selection_};
  }
  void wait(const std::stop_token& stop, Instant deadline) override {
    const auto is_shown = [this](const std::string& name) {
      return names_.empty() || std::ranges::count(names_, name) > 0;
    };
    while (!stop.stop_requested() && BootClock::now() < deadline) {
      const auto next = directory_.next(view_, stop, deadline);
      if (!next) return;
      const std::vector<std::string> changed = changed_services(*view_, **next);
      view_ = *next;
      if (std::ranges::any_of(changed, is_shown)) return;
    }
  }

 private:
  Directory directory_;
  std::vector<std::string> names_;
  std::string selection_;
  std::shared_ptr<const DirectoryView> view_;
  std::optional<AbsenceWatch> absence_;
};

// Reads all keys once, and then their changes.
class Keys final : public RenderSource {
 public:
  Keys(Client& client, std::string prefix, std::chrono::milliseconds gather)
      : client_(client),
        prefix_(std::move(prefix)),
        range_{.key = prefix_.empty() ? std::string(1, '\0') : prefix_,
               .range_end = prefix_end(prefix_)},
        gather_(gather) {}

  Result<void> read(const std::stop_token& stop) {
    auto found = client_.get(range_, {.stop = stop});
    if (!found) return found.error();
    keys_.clear();
    for (KeyValue& kv : found->kvs) keys_[kv.key.substr(prefix_.size())] = std::move(kv.value);
    revision_ = found->revision;
    watcher_.emplace(client_.watch({.key = range_.key,
                                    .range_end = range_.range_end,
                                    .start_revision = revision_ + 1,
                                    .seen_revision = revision_}));
    return {};
  }

  render::RenderInput input() const override { return {.prefix = prefix_, .keys = &keys_}; }
  void wait(const std::stop_token& stop, Instant deadline) override {
    while (!stop.stop_requested() && BootClock::now() < deadline) {
      if (!watcher_) {
        const Result<void> done = read(stop);
        if (!stop.stop_requested()) tell_of(done);
        if (done) return;
        pause(stop, 1s);
        continue;
      }
      const bool has_changed =
          take_changes(stop, std::min(deadline - BootClock::now(), kProbeInterval));
      if (has_changed) {
        pause(stop, gather_);
        // Only for so long, or a store that is never quiet would keep the file from changing.
        const Instant end = BootClock::now() + 100ms;
        while (take_changes(stop, {}) && BootClock::now() < end) continue;
      }
      if (watcher_) probe(stop);
      if (has_changed && (watcher_ || read(stop))) return;
    }
  }

  static void pause(const std::stop_token& stop, std::chrono::milliseconds time) {
    const Instant end = BootClock::now() + time;
    while (!stop.stop_requested() && BootClock::now() < end) {
      std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(end - BootClock::now(), 50ms));
    }
  }

 private:
  // Takes the watch's next notice, and returns whether it had events.
  bool take_changes(const std::stop_token& stop, Duration timeout) {
    if (!watcher_) return false;
    auto notice = watcher_->next(stop, std::chrono::ceil<std::chrono::milliseconds>(timeout));
    if (!notice && (notice.error().code == Errc::timed_out || stop.stop_requested())) return false;
    if (!notice || notice->kind == WatchNotice::Kind::compacted) {
      watcher_.reset();
      pause(stop, gather_);
      return false;
    }
    for (Event& event : notice->events) {
      const std::string name = event.kv.key.substr(prefix_.size());
      if (event.type == Event::Type::put) {
        keys_[name] = std::move(event.kv.value);
      } else {
        keys_.erase(name);
      }
      revision_ = event.kv.mod_revision;
    }
    return !notice->events.empty();
  }

  // A watch is silent while the store is away, and goes on in a wiped one that has its revision.
  void probe(const std::stop_token& stop) {
    Get count = range_;
    count.count_only = true;
    count.revision = revision_;
    auto found = client_.get(count, {.stop = stop});
    if (!found && !machine::is_transient(found.error().code)) {
      count.revision = 0;
      found = client_.get(count, {.stop = stop});
    }
    if (stop.stop_requested()) return;
    const bool was_away = is_away_;
    tell_of(found ? Result<void>() : found.error());
    if (found && (was_away || found->count != std::ssize(keys_) || found->revision < revision_ ||
                  next_values_differ(count.revision, stop))) {
      watcher_.reset();
    }
  }

  // A store that was replaced between two probes may have as many keys, with other values. Reading
  // them all each time would cost too much, so they take turns.
  bool next_values_differ(std::int64_t revision, const std::stop_token& stop) {
    if (keys_.empty() || BootClock::now() < compare_at_) return false;
    auto first = keys_.lower_bound(next_compared_);
    if (first == keys_.end()) first = keys_.begin();
    auto end = first;
    std::size_t bytes = 0;
    for (; end != keys_.end() && bytes < kComparedBytes; ++end) {
      bytes += prefix_.size() + end->first.size() + end->second.size();
    }
    const auto found =
        client_.get({.key = prefix_ + first->first,
                     .range_end = end == keys_.end() ? range_.range_end : prefix_ + end->first,
                     .revision = revision},
                    {.stop = stop});
    if (!found) return false;
    next_compared_ = end == keys_.end() ? "" : end->first;
    compare_at_ = BootClock::now() + static_cast<std::int64_t>(bytes) * kPausePerByte;
    return !std::equal(first, end, found->kvs.begin(), found->kvs.end(),
                       [this](const auto& own, const KeyValue& kv) {
                         return prefix_ + own.first == kv.key && own.second == kv.value;
                       });
  }

  void tell_of(const Result<void>& answer) {
    if (std::exchange(is_away_, !answer) == !answer) return;
    say(answer ? "the store answers again"
               : "the keys cannot be read, and may be out of date: " + answer.error().message);
  }

  Client& client_;
  const std::string prefix_;
  const Get range_;
  const std::chrono::milliseconds gather_;
  render::Values keys_;
  std::int64_t revision_ = 0;       // of keys_
  std::optional<Watcher> watcher_;  // for later changes
  bool is_away_ = false;
  std::string next_compared_;
  Instant compare_at_ = Instant::min();
};

class ServicesAndKeys final : public RenderSource {
 public:
  ServicesAndKeys(std::unique_ptr<RenderSource> services, std::unique_ptr<RenderSource> keys)
      : services_(std::move(services)), keys_(std::move(keys)) {}

  render::RenderInput input() const override {
    render::RenderInput both = services_->input();
    render::RenderInput keys = keys_->input();
    both.prefix = std::move(keys.prefix);
    both.keys = keys.keys;
    return both;
  }
  // Whichever changes first ends the wait for the other.
  void wait(const std::stop_token& stop, Instant deadline) override {
    std::stop_source changed;
    const std::stop_callback stopped(stop, [&changed] { changed.request_stop(); });
    const auto wait_for = [&](RenderSource* source) {
      source->wait(changed.get_token(), deadline);
      changed.request_stop();
    };
    const std::jthread other(wait_for, services_.get());
    wait_for(keys_.get());
  }

 private:
  std::unique_ptr<RenderSource> services_;
  std::unique_ptr<RenderSource> keys_;
};

Result<std::unique_ptr<RenderSource>> open_keys(Client& client, const Arguments& arguments,
                                                const std::stop_token& stop) {
  const bool once = arguments.is_set("once");
  auto keys = std::make_unique<Keys>(client, arguments.text("prefix"), arguments.duration("wait"));
  Result<void> read = keys->read(stop);
  for (bool told = false; !read && !once && machine::is_transient(read.error().code);) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "interrupted"};
    if (!std::exchange(told, true)) say("waiting for the store: " + read.error().message);
    Keys::pause(stop, 1s);
    read = keys->read(stop);
  }
  if (!read) return of_store(read.error());
  return std::unique_ptr<RenderSource>(std::move(keys));
}

Result<std::unique_ptr<RenderSource>> open_services(Client& client, const Arguments& arguments,
                                                    const std::stop_token& stop) {
  const bool once = arguments.is_set("once");
  auto selector = selector_of(arguments);
  if (!selector) return selector.error();
  DirectoryOptions options = directory_options(arguments);
  options.publish_interval = arguments.duration("wait");
  options.selector = std::move(*selector);
  const std::vector<std::string> names = arguments.list("service");
  if (names.size() == 1) options.service = names.front();
  auto directory =
      once ? Directory::open(client, options, stop) : open_patiently(client, options, stop);
  if (!directory) return directory.error();
  return std::unique_ptr<RenderSource>(std::make_unique<Services>(
      std::move(*directory), names, selector_text(options.selector), once));
}

}  // namespace

struct HostLookup::Book {
  struct Entry {
    bool has_address = false;
    bool is_asked = false;  // its lookup is queued or runs
    Instant answered_at = Instant::min();
  };

  std::mutex mutex;
  std::condition_variable_any changed;
  // Under `mutex`.
  std::map<std::string, Entry> entries;
  std::vector<std::string> waiting;
  std::size_t threads = 0;
  bool has_answer = false;  // to any lookup

  // Runs on a thread of its own until `waiting` is empty.
  void work() {
    std::unique_lock lock(mutex);
    while (!waiting.empty()) {
      const std::string host = std::move(waiting.back());
      waiting.pop_back();
      lock.unlock();
      // With the hints that nginx uses, so that both get the same answer.
      const auto found = resolve_host(host, 0, AI_ADDRCONFIG);
      lock.lock();
      Entry& entry = entries[host];
      entry.is_asked = false;
      entry.answered_at = BootClock::now();
      if (found || found.error().code == Errc::not_found) {
        entry.has_address = static_cast<bool>(found);
        has_answer = true;
      }
      changed.notify_all();
    }
    --threads;
  }
};

HostLookup::HostLookup(std::stop_token stop)
    : book_(std::make_shared<Book>()), stop_(std::move(stop)) {}

std::set<std::string> HostLookup::without_address(const std::set<std::string>& hosts, bool afresh) {
  std::unique_lock lock(book_->mutex);
  std::erase_if(book_->entries, [&hosts](const auto& entry) {
    return !entry.second.is_asked && !hosts.contains(entry.first);
  });
  std::vector<std::string> asked;
  for (const std::string& host : hosts) {
    Book::Entry& entry = book_->entries[host];
    const bool is_old =
        entry.answered_at == Instant::min() || BootClock::now() > entry.answered_at + kAnswerAge;
    if (entry.is_asked || !(is_old || afresh)) continue;
    entry.is_asked = true;
    asked.push_back(host);
  }
  book_->waiting.insert(book_->waiting.end(), asked.begin(), asked.end());
  for (std::size_t i = 0; i < asked.size() && book_->threads < kLookupsAtOnce; ++i) {
    ++book_->threads;
    std::thread([book = book_] { book->work(); }).detach();
  }
  book_->changed.wait_for(lock, stop_, kLookupTimeout, [&] {
    // The threads take the names from the back, too.
    while (!asked.empty() && !book_->entries[asked.back()].is_asked) asked.pop_back();
    return asked.empty();
  });
  std::set<std::string> out;
  for (const std::string& host : hosts) {
    if (book_->has_answer && !book_->entries[host].has_address) out.insert(host);
  }
  return out;
}

Result<std::unique_ptr<RenderSource>> open_source(Client& client, const Arguments& arguments,
                                                  render::Template::Data data,
                                                  const std::stop_token& stop) {
  if (data == render::Template::Data::keys) return open_keys(client, arguments, stop);
  auto services = open_services(client, arguments, stop);
  if (!services || data == render::Template::Data::services) return services;
  auto keys = open_keys(client, arguments, stop);
  if (!keys) return keys;
  return std::unique_ptr<RenderSource>(
      std::make_unique<ServicesAndKeys>(std::move(*services), std::move(*keys)));
}

}  // namespace conclave::cli
