#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>

#include "conclave/cli/exit_status.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/mirror/cluster_target.h"
#include "conclave/mirror/directory_target.h"
#include "conclave/cli/mirror/patience.h"
#include "conclave/cli/mirror/source.h"
#include "conclave/cli/signals.h"
#include "conclave/cli/verbs/verb_table.h"
#include "conclave/session/await.h"

namespace conclave::cli {
namespace {

bool names_directory(const std::string& to) {
  if (to.find("://") != std::string::npos) return false;
  std::error_code unknown;  // on an error, `to` does not count as a directory
  return to.find('/') != std::string::npos || std::filesystem::is_directory(to, unknown);
}

std::uint64_t draw() {
  std::random_device device;
  return (static_cast<std::uint64_t>(device()) << 32) | device();
}

// Without --once, a mirror waits for both clusters without limit.
Patience patience_of(const Arguments& arguments) {
  if (!arguments.is_set("once")) return std::nullopt;
  return arguments.duration("command-timeout");
}

// A cheap read that needs no right beyond the prefix.
Get probe_of(const std::string& prefix) {
  return {.key = prefix.empty() ? std::string(1, '\0') : prefix, .count_only = true};
}

// Blocks until the source has answered.
Result<MirrorOrigin> origin_of(const Arguments& arguments, Client& source,
                               const std::stop_token& stop) {
  const std::string& prefix = arguments.operands.at(0);
  const auto answer = patiently("the store", patience_of(arguments), stop,
                                [&] { return source.get(probe_of(prefix), {.stop = stop}); });
  if (!answer) return answer.error();
  Store& store = source.store();
  const auto cluster_id = session::await<Result<std::uint64_t>>(
      store.executor(), [&store](auto set) { set(store.cluster_id()); });
  if (!cluster_id) return cluster_id.error();
  return MirrorOrigin{*cluster_id, prefix};
}

Result<Client> connect_to(const Arguments& arguments) {
  ClientOptions options;
  options.endpoints = arguments.list("to");
  options.dial_timeout = arguments.duration("dial-timeout");
  options.request_timeout = arguments.duration("command-timeout");
  options.tls.ca_file = arguments.text("dest-cacert");
  options.tls.cert_file = arguments.text("dest-cert");
  options.tls.key_file = arguments.text("dest-key");
  const std::string user = arguments.text("dest-user");
  options.user = user.substr(0, user.find(':'));
  if (options.user != user) options.password = user.substr(options.user.size() + 1);
  auto client = Client::connect(std::move(options));
  const std::string to = arguments.text("to");
  if (client || to.find(':') != std::string::npos) return client;
  return Error{Errc::invalid_argument, "--to: " + to +
                                           " is no endpoint, such as 10.1.0.1:2379, and no "
                                           "directory; for a new directory write " +
                                           to + "/"};
}

using TargetPointer = std::unique_ptr<MirrorTarget>;

Result<TargetPointer> open_target(const Arguments& arguments, Client& source,
                                  const std::stop_token& stop) {
  const std::string to = arguments.text("to");
  const bool replaces = arguments.is_set("replace");
  if (names_directory(to)) {
    auto origin = origin_of(arguments, source, stop);
    if (!origin) return origin.error();
    return TargetPointer(std::make_unique<DirectoryTarget>(to, std::move(*origin), replaces));
  }
  auto client = connect_to(arguments);
  if (!client) return client.error();
  auto origin = origin_of(arguments, source, stop);
  if (!origin) return origin.error();
  ClusterTargetOptions options;
  options.prefix =
      arguments.has("dest-prefix") ? arguments.text("dest-prefix") : arguments.operands.at(0);
  options.origin = std::move(*origin);
  options.replaces = replaces;
  options.patience = patience_of(arguments);
  options.nonce = draw();
  return TargetPointer(
      std::make_unique<ClusterTarget>(std::move(*client), source, std::move(options)));
}

// Cuts long keys, so that each fits on one line.
std::string key_text(const std::string& key) {
  constexpr std::size_t kLengthMax = 60;
  return key.size() <= kLengthMax ? printable(key) : printable(key.substr(0, kLengthMax)) + "…";
}

class Copying {
 public:
  Copying(const Arguments& arguments, MirrorTarget& target)
      : arguments_(arguments), target_(target) {}

  int run(Client& client, const std::stop_token& stop) {
    const bool once = arguments_.is_set("once");
    auto from = target_.begin(stop);
    if (!from) return stop.stop_requested() ? 0 : fail(from.error());
    known_ = *from;
    // --once always makes a full copy, so the result is complete whatever the target had before.
    if (once) from->reset();
    Executor& executor = client.store().executor();
    const auto source =
        std::make_shared<MirrorSource>(client.store(), arguments_.operands.at(0), *from);
    executor.post([source] { source->start(); });
    const int status = follow(client, *source, once, stop);
    executor.post([source] { source->stop(); });
    return status;
  }

 private:
  int follow(Client& client, MirrorSource& source, bool once, const std::stop_token& stop) {
    const std::chrono::milliseconds patience = arguments_.duration("command-timeout");
    while (!stop.stop_requested()) {
      const auto step = source.next(stop, patience);
      if (!step && !once && step.error().code == Errc::timed_out) {
        // A watch is just as silent when nothing changes as when the source is down.
        const auto answer = client.get(probe_of(arguments_.operands.at(0)), {.stop = stop});
        if (!stop.stop_requested()) set_away(!answer && machine::is_transient(answer.error().code));
        continue;
      }
      if (step) set_away(false);
      Result<void> done = step ? check_source(*step) : step.error();
      if (done) done = target_.take(*step, stop);
      if (stop.stop_requested()) break;
      if (!done) return fail(done.error());
      tell_of(*step);
      if (!once) continue;
      if (target_.left_out().empty()) return 0;
      return fail({Errc::refused, "the copy lacks " + std::to_string(target_.left_out().size()) +
                                      " of " + std::to_string(step->changes.size()) + " keys"});
    }
    return 0;
  }

  // Refuses to replace the copy if the source is another cluster, or was restored to an earlier
  // revision: the copy may be all that is left.
  Result<void> check_source(const MirrorStep& step) {
    const std::optional<MirrorPoint> known =
        std::exchange(known_, MirrorPoint{step.cluster_id, step.revision, 0});
    if (!known || !step.is_whole || arguments_.is_set("replace")) return {};
    const bool is_another = known->cluster_id != 0 && known->cluster_id != step.cluster_id;
    if (!is_another && step.revision >= known->revision) return {};
    return Error{
        Errc::refused,
        (is_another ? std::string("the source is another cluster than before")
                    : "the source has gone back from revision " + std::to_string(known->revision) +
                          " to " + std::to_string(step.revision)) +
            "; the copy stays as it is. Should it follow, start again with --replace"};
  }

  void set_away(bool is_away) {
    if (std::exchange(is_away_, is_away) == is_away) return;
    say(is_away ? "the source does not answer; the copy may be out of date" : "the source is back");
  }

  void tell_of(const MirrorStep& step) {
    const std::set<std::string>& left_out = target_.left_out();
    for (const std::string& name : left_out) {
      if (named_.contains(name)) continue;
      say("left out, since no file can have so long a name: " +
          key_text(arguments_.operands.at(0) + name));
    }
    named_ = left_out;
    const bool is_first = std::exchange(is_first_, false);
    if (arguments_.is_set("quiet")) return;
    if (step.is_whole) {
      say((left_out.empty() ? "has all " : "has ") +
          std::to_string(step.changes.size() - left_out.size()) + " keys of revision " +
          std::to_string(step.revision));
    } else if (is_first) {
      say("goes on from revision " + std::to_string(step.revision));
    }
  }

  const Arguments& arguments_;
  MirrorTarget& target_;
  std::optional<MirrorPoint> known_;  // the revision that the target had before
  std::set<std::string> named_;       // left-out keys that were already reported
  bool is_first_ = true;
  bool is_away_ = false;  // the source
};

}  // namespace

int run_mirror(const Invocation& invocation) {
  const Arguments& arguments = invocation.arguments;
  if (arguments.text("to").empty()) {
    return fail({Errc::invalid_argument, "mirror needs --to with endpoints or a directory"});
  }
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    if (!client) return fail(client.error());
    const auto target = open_target(arguments, *client, stop.token());
    if (!target) return stop.token().stop_requested() ? 0 : fail(target.error());
    return Copying(arguments, **target).run(*client, stop.token());
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

}  // namespace conclave::cli
