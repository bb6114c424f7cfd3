#include "conclave/render/driver/render_job.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>
#include <thread>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/os/host_lookups.h"
#include "conclave/base/os/resources.h"
#include "conclave/base/os/signal_mask.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/unique_fd.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/machine/actions.h"
#include "conclave/machine/blocking_follower.h"
#include "conclave/registry/following/missing_report.h"
#include "conclave/render/followed_keys.h"
#include "conclave/render/gateway_templates.h"
#include "conclave/render/progress.h"
#include "conclave/runner/guardian/guarded_command.h"
#include "conclave/session/queue.h"
#include "conclave/store/reads.h"

namespace conclave::render {
namespace {

constexpr std::chrono::seconds kLookupTimeout(2);
constexpr std::chrono::seconds kResponseAge(5);

// Whether `caddy` on the PATH is older than 2.6, or nullopt if its version is unknown. Forks.
std::optional<bool> has_old_caddy(std::span<char> command_line) {
  constexpr const char* kLine = R"sh(case $(caddy version 2>/dev/null) in
    2.[0-5].* | v2.[0-5].*) exit 25 ;;
    [0-9]* | v[0-9]*) true ;;
    *) false
  esac)sh";
  auto probe = prepare_repeated({"/bin/sh", "-c", kLine}, command_line);
  if (!probe) return std::nullopt;
  const CommandEnd end = run_once(*probe, {}, {}, BootClock::now() + std::chrono::seconds(10));
  if (!end.started || (end.wait_status != 0 && WEXITSTATUS(end.wait_status) != 25)) return {};
  return end.wait_status != 0;
}

// Picks the template's variant for the installed Caddy. Caddy 2.5 rejects the newer variant. With
// the variant for 2.5, one failing GET can mark all instances as down.
Result<void> settle_caddy_values(JobOptions& options, std::span<char> command_line) {
  Values& values = options.renderer.values;
  if (options.template_name == "caddy" && values["timeout"].empty()) {
    return Error{Errc::invalid_argument,
                 "the template caddy needs the longest time that an instance may take to answer, "
                 "such as --set timeout=60s; with timeout=0, a request to a dead machine hangs"};
  }
  if (const auto given = values.find("caddy_2_5"); given != values.end()) {
    if (given->second == "no") values.erase(given);
    return {};
  }
  const std::optional<bool> is_old = has_old_caddy(command_line);
  if (!is_old) {
    return Error{Errc::invalid_argument,
                 "`caddy version` tells no release here; add --set caddy_2_5=no for Caddy 2.6 or "
                 "later, or --set caddy_2_5=yes for an older one"};
  }
  if (*is_old) values.emplace("caddy_2_5", "yes");
  return {};
}

// A template that uses only keys skips the registry, which the user may lack permission to read.
Template::Data data_for(const SourceOptions& source, const std::string& text) {
  if (!source.prefix) return Template::Data::services;
  const bool names_services = !source.services.empty() || !source.selection.empty();
  return !names_services && Template::parse(text, Template::Data::keys) ? Template::Data::keys
                                                                        : Template::Data::both;
}

// Receives SIGHUP as a reload request, even under nohup. Construct this before Signals, which
// leaves ignored signals alone. The kernel still queues an ignored signal while it is blocked.
class Hangups {
 public:
  Hangups() {
    const sigset_t hangup = signal_set({SIGHUP});
    ::pthread_sigmask(SIG_BLOCK, &hangup, nullptr);
    struct sigaction ignore {};
    ignore.sa_handler = SIG_IGN;
    ::sigaction(SIGHUP, &ignore, nullptr);
    signals_ = UniqueFd(needed_descriptor(::signalfd(-1, &hangup, SFD_CLOEXEC | SFD_NONBLOCK)));
  }

  // Calls `wait` with a token that SIGHUP also stops. Returns true if a SIGHUP has arrived.
  template <class Wait>
  bool during(const std::stop_token& stop, const Wait& wait) const {
    std::stop_source wake;
    const std::stop_callback stopped(stop, [&wake] { wake.request_stop(); });
    const auto listen = [&](const std::stop_token& ended) {
      const StopEvent end(ended);
      pollfd sources[2] = {{signals_.get(), POLLIN, 0}, {end.fd(), POLLIN, 0}};
      if (end.fd() >= 0 && ::poll(sources, 2, -1) > 0) wake.request_stop();
    };
    // Without a thread or a descriptor, a SIGHUP is noticed when the wait ends for another reason.
    std::jthread listener;
    static_cast<void>(try_to_start([&] { listener = std::jthread(listen); }));
    wait(wake.get_token());
    signalfd_siginfo info{};
    return ::read(signals_.get(), &info, sizeof(info)) > 0;
  }

 private:
  UniqueFd signals_;
};

// Finds the host names that do not resolve. Each result is cached for 5 s.
class HostLookup final : public Resolver {
 public:
  // Uses the same getaddrinfo() hints as nginx, so that both get the same result.
  explicit HostLookup(std::stop_token stop) : lookups_(0, AI_ADDRCONFIG), stop_(std::move(stop)) {}

  // Returns the names in `hosts` that do not resolve, and blocks for at most 2 s. If a lookup gets
  // no response, the name keeps its previous result, or else counts as unresolvable. But until any
  // lookup has had a response, the name servers count as unreachable, and the result is empty.
  std::set<std::string> without_address(const std::set<std::string>& hosts, bool afresh) override {
    for (const HostLookups::Answer& late : lookups_.take_responses()) remember(late);
    std::erase_if(entries_, [&hosts](const auto& entry) {
      return !entry.second.is_asked && !hosts.contains(entry.first);
    });
    const Instant now = BootClock::now();
    std::set<std::string> awaited;
    for (const std::string& host : hosts) {
      Entry& entry = entries_[host];
      if (entry.is_asked || (now <= entry.expires_at && !afresh)) continue;
      entry.is_asked = true;
      awaited.insert(host);
      lookups_.ask(host, /*is_urgent=*/true);
    }
    while (!awaited.empty()) {
      const auto responses = lookups_.await_responses(now + kLookupTimeout, stop_);
      if (responses.empty()) break;
      for (const HostLookups::Answer& response : responses) {
        remember(response);
        awaited.erase(response.host);
      }
    }
    std::set<std::string> out;
    for (const std::string& host : hosts) {
      if (has_response_ && !entries_[host].has_address) out.insert(host);
    }
    return out;
  }

 private:
  struct Entry {
    bool has_address = false;
    bool is_asked = false;  // true while the host's lookup is queued or running
    Instant expires_at = Instant::min();
  };

  void remember(const HostLookups::Answer& response) {
    Entry& entry = entries_[response.host];
    entry.is_asked = false;
    entry.expires_at = response.at + kResponseAge;
    if (!response.addresses && response.addresses.error().code != Errc::not_found) return;
    entry.has_address = response.addresses.has_value();
    has_response_ = true;
  }

  HostLookups lookups_;
  std::map<std::string, Entry> entries_;
  bool has_response_ = false;  // true once any lookup has had a response
  std::stop_token stop_;
};

// Follows the services and the keys that a template shows. While the store is unreachable, the last
// values remain, and the operator is told.
//
// Not thread-safe. The client must outlive this object.
class Source {
 public:
  Source(Client& client, SourceOptions options, WarningSink tell)
      : client_(client), options_(std::move(options)), tell_(std::move(tell)) {}

  // Blocks until the store has answered, or `stop` is requested. Errors: those of Directory::open()
  // or of reading the keys.
  Result<void> open(Template::Data data, const std::stop_token& stop) {
    if (data != Template::Data::keys) {
      if (Result<void> opened = open_services(stop); !opened) return opened;
    }
    if (!options_.prefix) return {};
    Result<void> read = options_.once ? read_keys(stop) : follow_keys(stop);
    if (read || read.error().code != Errc::invalid_argument) return read;
    // Report the store's invalid_argument as refused, so that it is not taken for a usage error.
    return Error{Errc::refused, read.error().message, read.error().reason};
  }

  // Returns the template's input, which is valid until the next wait().
  RenderInput input() const {
    RenderInput input{.services = options_.services,
                      .view = view_,
                      .prefix = keys_.prefix,
                      .keys = options_.prefix ? &keys_.values : nullptr,
                      .selection = options_.selection};
    if (options_.services.empty()) return input;
    // Pass on only the selected services, so that the others do not slow down rendering.
    DirectoryView::Services named;
    for (const std::string& name : options_.services) {
      auto service = view_->service(name);
      if (!service->instances().empty()) named.emplace(name, std::move(service));
    }
    input.view = std::make_shared<const DirectoryView>(view_->revision(), std::move(named),
                                                       std::vector<std::string>());
    return input;
  }

  // Blocks until the values may have changed, `deadline` has passed or `stop` is requested.
  void wait(const std::stop_token& stop, Instant deadline) {
    for (bool has_changed = false;
         !has_changed && !stop.stop_requested() && BootClock::now() < deadline;) {
      const auto [problem, has_keys] = wait_for_update(stop, [&](const std::stop_token& updated) {
        has_changed = wait_for_services(updated, deadline);
      });
      if (std::exchange(has_reported_problem_, problem.has_value()) != problem.has_value()) {
        tell_(problem ? "the keys cannot be read, and may be out of date: " + problem->message
                      : "the cluster answers again");
        // Reload now: the store may have been replaced, and the follower would notice only later.
        if (!problem && follower_) follower_->reload();
      }
      if (!has_keys) continue;
      sleep_for(options_.directory.publish_interval, stop);
      apply_changes();
      has_changed = true;
    }
  }

 private:
  Result<void> open_services(const std::stop_token& stop) {
    DirectoryOptions options = options_.directory;
    if (options_.services.size() == 1) options.service = options_.services.front();
    Result<Directory> opened = options_.once ? Directory::open(client_, options, stop)
                                             : open_with_retries(client_, options, tell_, stop);
    if (!opened) return opened.error();
    const Directory& directory = directory_.emplace(std::move(*opened));
    view_ = directory.view();
    if (!options_.once) {
      reporter_.emplace(client_, directory, tell_,
                        std::set<std::string>(options_.services.begin(), options_.services.end()));
    } else if (const auto line = OutageReport().update(BootClock::now(), directory.status())) {
      tell_(*line);
    }
    return {};
  }

  Result<void> read_keys(const std::stop_token& stop) {
    auto found = client_.get(read_prefix(keys_.prefix), {.stop = stop});
    if (!found) return found.error();
    keys_.collect(machine::Loaded{.kvs = std::move(found->kvs)});
    apply_changes();
    return {};
  }

  // Blocks until the follower has an update, or until `wait` returns by itself. Returns the
  // follower's problem, and whether it has keys.
  template <class Wait>
  std::pair<std::optional<Error>, bool> wait_for_update(const std::stop_token& stop,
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

  Result<void> follow_keys(const std::stop_token& stop) {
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
      if (!std::exchange(is_reported, true)) tell_("waiting for the cluster: " + problem->message);
    }
    return Error{Errc::cancelled, "interrupted"};
  }

  void apply_changes() {
    const std::lock_guard lock(mutex_);
    keys_.apply();
  }

  // Returns whether a service that is shown has changed.
  bool wait_for_services(const std::stop_token& stop, Instant deadline) {
    if (!directory_) {
      sleep_for(deadline - BootClock::now(), stop);
      return false;
    }
    // Take the view even after a stop, or constantly changing keys would starve view updates.
    static_cast<void>(directory_->next(view_, stop, deadline));
    const auto before = std::exchange(view_, directory_->view());
    if (before == view_) return false;
    const std::vector<std::string> changed = changed_services(*before, *view_);
    return std::ranges::any_of(changed, [this](const std::string& name) {
      return options_.services.empty() || std::ranges::count(options_.services, name) > 0;
    });
  }

  Client& client_;
  const SourceOptions options_;
  const WarningSink tell_;

  std::optional<Directory> directory_;
  std::shared_ptr<const DirectoryView> view_;
  std::optional<DirectoryReporter> reporter_;

  bool has_reported_problem_ = false;
  std::mutex mutex_;
  // Guarded by mutex_. The owning thread may read `values` unlocked, as only it changes them.
  FollowedKeys keys_{options_.prefix.value_or("")};
  std::stop_source updated_;  // under mutex_; stopped when the follower reports something
  std::optional<machine::AsyncFollower> follower_;  // last, since it uses the members above
};

class RenderJob {
 public:
  RenderJob(JobOptions options, WarningSink tell)
      : options_(std::move(options)), tell_(std::move(tell)) {}

  Result<Template> prepare(std::span<char> command_line) {
    const Result<std::string> text = read_template(options_.template_name, options_.file.path);
    if (!text) return text.error();
    data_ = data_for(options_.source, *text);
    auto file = open_file(options_.file, command_line, stop_file_.get_token());
    if (!file) return file.error();
    file_ = std::move(*file);
    Result<Template> accepted = accept_template(*text);
    if (accepted && !options_.renderer.once) hangups_.emplace();
    return accepted;
  }

  Result<void> run(const Template& first_template, Client& client, const std::stop_token& stop) {
    const bool is_built_in = built_in_template(options_.template_name).has_value();
    const std::stop_callback stopped(stop, [this] { stop_file_.request_stop(); });
    Source source(client, options_.source, tell_);
    if (Result<void> opened = source.open(data_, stop); !opened) return opened;
    HostLookup hosts(stop);
    Renderer renderer(first_template, *file_, hosts, options_.renderer);
    std::jthread reporter;
    if (!options_.renderer.once && data_ != Template::Data::keys) {
      reporter = std::jthread([&](const std::stop_token& end) { report_progress(client, end); });
    }
    while (!stop.stop_requested()) {
      const Round round = timed_round(renderer, source);
      for (const std::string& line : round.lines) tell_(line);
      if (!hangups_ && !round.repeats_reload) return round.outcome;
      const Instant deadline = BootClock::now() + round.next_within;
      const auto wait = [&](const std::stop_token& wake) { source.wait(wake, deadline); };
      if (!hangups_) wait(stop);
      if (!hangups_ || !hangups_->during(stop, wait)) continue;
      renderer.end_back_off();
      if (is_built_in) continue;
      Result<Template> text = reread_template();
      if (!text) {
        tell_("the template stays as it was: " + text.error().message);
        continue;
      }
      renderer.set_template(std::move(*text));
      if (!options_.renderer.quiet) tell_("has read the template again");
    }
    return {};
  }

 private:
  Round timed_round(Renderer& renderer, const Source& source) {
    {
      const std::lock_guard lock(mutex_);
      progress_.begin_round(BootClock::now());
    }
    Round round = renderer.round(source.input(), BootClock::now());
    const std::lock_guard lock(mutex_);
    progress_.end_round(BootClock::now(), round.outcome);
    return round;
  }

  registry::BridgeReport current_report() {
    const std::lock_guard lock(mutex_);
    const std::string why = progress_.why_stuck(BootClock::now());
    if (why.empty()) return {};
    const std::string text = "render on " + HolderInfo::of_this_process({}).host + " is stuck at " +
                             options_.file.path + ": " + why + "; see its log";
    registry::BridgeReport report;
    for (const std::string& service : options_.source.services) report.stuck.emplace(service, text);
    if (report.stuck.empty()) report.stuck.emplace("", text);
    return report;
  }

  // Runs on its own thread, because rendering can hang, and must not wait for the store.
  void report_progress(Store& store, const std::stop_token& stop) {
    registry::MissingKey key(store);
    for (bool is_denied = false; sleep_for(std::chrono::seconds(is_denied ? 30 : 1), stop);) {
      const Result<void> written = key.write(current_report(), stop);
      const bool was_denied = is_denied;
      is_denied = !written && written.error().code == Errc::permission_denied;
      if (!is_denied || was_denied) continue;
      tell_("status cannot show that render is stuck; " +
            needed_permission("write", roots::kMissing));
    }
  }

  // Parses and validates the template, both at startup and after SIGHUP.
  Result<Template> accept_template(const std::string& text) const {
    const std::string& name = options_.template_name;
    const auto wrong = [&name](const Error& error) {
      return Error{Errc::invalid_argument, name + ": " + error.message};
    };
    const Values& values = options_.renderer.values;
    Result<Template> parsed = Template::parse(text, data_);
    if (!parsed) return wrong(parsed.error());
    const Result<Filled> tried =
        parsed->fill({.services = options_.source.services, .values = values});
    if (!tried) return wrong(tried.error());
    // Ignore a read error here, because the next round reports it.
    if (const auto old = file_->read()) {
      if (const Result<void> whole = check_template(*parsed, *old, values); !whole)
        return wrong(whole.error());
    }
    if (options_.renderer.quiet) return parsed;
    if (text.empty()) tell_("the template " + name + " is empty");
    const std::string where = name + ": ";
    for (const std::string& warning : parsed->warnings(values)) tell_(where + warning);
    return parsed;
  }

  Result<Template> reread_template() const {
    const std::string& name = options_.template_name;
    if (std::error_code absent; !std::filesystem::is_regular_file(name, absent)) {
      return Error{Errc::io, name + " is no file that can be read again"};
    }
    const Result<std::string> text = read_file(name, kParsedBytesMax);
    if (!text) return text.error();
    return accept_template(*text);
  }

  const JobOptions options_;
  const WarningSink tell_;
  Template::Data data_ = Template::Data::services;
  std::stop_source stop_file_;
  std::unique_ptr<OutputFile> file_;
  std::optional<Hangups> hangups_;  // none with `once`
  std::mutex mutex_;
  Progress progress_;  // under mutex_
};

}  // namespace

Result<std::string> read_template(const std::string& name, const std::string& output) {
  if (const auto known = built_in_template(name)) {
    // Ignore a file named like the program (nginx), an empty file, and the output file itself.
    namespace fs = std::filesystem;
    std::error_code absent;
    const bool is_ambiguous = name.contains('-') && fs::is_regular_file(name, absent) &&
                              !fs::is_empty(name, absent) && !fs::equivalent(name, output, absent);
    if (!is_ambiguous) return std::string(*known);
    return Error{Errc::invalid_argument, name +
                                             " is both a built-in template and a file; write ./" +
                                             name + " for the file, or rename the file"};
  }
  if (std::error_code absent; std::filesystem::equivalent(name, output, absent)) {
    return Error{Errc::invalid_argument, "FILE would overwrite the template " + name};
  }
  Result<std::string> text = read_file(name, kParsedBytesMax);
  if (text) return text;
  if (std::error_code unknown;
      text.error().code == Errc::io && !std::filesystem::is_directory(name, unknown)) {
    return Error{Errc::invalid_argument, text.error().message};
  }
  std::string names;
  for (const BuiltInTemplate& each : built_in_templates()) {
    if (!names.empty()) names += &each == &built_in_templates().back() ? " and " : ", ";
    names += each.name;
  }
  return Error{Errc::invalid_argument,
               "cannot read the template " + name + "; those that come with it are " + names};
}

Result<Job> prepare_job(JobOptions options, std::span<char> command_line, WarningSink tell) {
  const std::string& name = options.template_name;
  if (name.starts_with("caddy") && built_in_template(name)) {
    if (auto settled = settle_caddy_values(options, command_line); !settled) return settled.error();
  }
  const auto job = std::make_shared<RenderJob>(std::move(options), std::move(tell));
  const Result<Template> first_template = job->prepare(command_line);
  if (!first_template) return first_template.error();
  return Job(std::bind_front(&RenderJob::run, job, *first_template));
}

}  // namespace conclave::render
