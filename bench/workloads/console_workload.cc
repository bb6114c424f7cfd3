// W34: `conclave console` and `conclave status` on a large store.
#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/workload.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/stored/entries.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

constexpr std::int64_t kPutsInConsoleTxn = 100;
constexpr std::chrono::minutes kConsoleLimit(2);
// The first three are those that the changes are about.
constexpr std::array<const char*, 6> kConsoleViews{"service&name=large", "rollout&name=fleet",
                                                   "keys&filter=new-",   "overview",
                                                   "services",           "keys&name=data/"};

using Entry = std::pair<std::string, std::string>;

double milliseconds_since(TimePoint began) {
  return std::chrono::duration<double, std::milli>(Clock::now() - began).count();
}

Entry instance_entry(const std::string& service, std::int64_t number, InstanceStatus status) {
  const Instance instance{.service = service,
                          .id = "instance-" + std::to_string(number),
                          .address = "host-" + std::to_string(number) + ":8080",
                          .status = status,
                          .zone = "zone-" + std::to_string(number % 5)};
  return {registry::instance_key(service, instance.id), registry::encode(instance, {})};
}

Entry host_entry(std::int64_t number, RolloutHost::State state, const std::string& reason) {
  const rollout::Record record{.state = state,
                               .zone = "zone-" + std::to_string(number % 5),
                               .reason = reason,
                               .ended_ms = 1 + number};
  return {rollout::Keys("fleet").records + "host-" + std::to_string(number), record.encode(1)};
}

Result<void> put_entries(Rig& rig, std::int64_t count,
                         const std::function<Entry(std::int64_t)>& entry_of) {
  for (std::int64_t next = 0; next < count;) {
    etcdserverpb::TxnRequest txn;
    for (; next < count && txn.success_size() < kPutsInConsoleTxn; ++next) {
      const Entry entry = entry_of(next);
      etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(entry.first);
      put.set_value(entry.second);
    }
    if (auto done = rig.call<etcdserverpb::TxnResponse>(kTxnPath, txn); !done) return done.error();
  }
  return {};
}

Result<void> fill_for_console(Rig& rig) {
  const std::int64_t instances = rig.parameter("w34-instances");
  const std::int64_t hosts = rig.parameter("w34-hosts");
  Result<void> done = put_entries(rig, rig.parameter("w34-keys"), [](std::int64_t i) {
    return Entry{"data/" + std::to_string(i % 300) + "/key-" + std::to_string(i),
                 std::string(1'024, 'v')};
  });
  if (!done) return done;
  done = put_entries(rig, instances, [instances](std::int64_t i) {
    return instance_entry(i < instances / 2 ? "large" : "service-" + std::to_string(i / 100), i,
                          InstanceStatus::up);
  });
  if (!done) return done;
  return put_entries(rig, hosts + 1, [hosts](std::int64_t i) {
    if (i < hosts) return host_entry(i, RolloutHost::State::done, "");
    const rollout::StoredPlan plan{.terms = {.version = "2", .fleet = hosts + 1}, .round = 1};
    return Entry{rollout::Keys("fleet").plan, plan.encode()};
  });
}

// Asks as the page's script does: again after each answer.
class OpenPage {
 public:
  OpenPage(std::uint16_t port, std::size_t view)
      : connection_(port), path_(std::string("/api/page?view=") + kConsoleViews.at(view)) {
    connection_.ask(path_);
  }

  bool has_news() const { return connection_.has_news(); }
  // Blocks until an answer has this text.
  bool shows(const std::string& text) {
    for (const TimePoint end = Clock::now() + kConsoleLimit; Clock::now() < end;) {
      const test::HttpAnswer answer = connection_.read();
      if (answer.status != 200 && answer.status != 204) return false;
      if (answer.status == 200) tag_ = answer.header("X-Conclave-Tag");
      connection_.ask(path_ + "&after=" + tag_);
      if (answer.body.find(text) != std::string::npos) return true;
    }
    return false;
  }

 private:
  test::HttpConnection connection_;
  std::string path_;
  std::string tag_;
};

// From a put until all open pages of its subject have it, in milliseconds.
Result<double> slowest_change(Rig& rig, std::deque<OpenPage>& pages) {
  double slowest_ms = 0;
  for (std::int64_t number = 0; number < 3 * rig.parameter("w34-changes"); ++number) {
    const auto view = static_cast<std::size_t>(number % 3);
    const std::int64_t id = 1'000'000 + number;
    const std::string text = std::to_string(id);
    const Entry entry = view == 0   ? instance_entry("large", id, InstanceStatus::starting)
                        : view == 1 ? host_entry(id, RolloutHost::State::skipped, "")
                                    : Entry{"new-" + text, ""};
    const TimePoint began = Clock::now();
    if (auto put = put_entries(rig, 1, [&](std::int64_t) { return Entry(entry); }); !put) {
      return put.error();
    }
    for (std::size_t i = view; i < pages.size(); i += kConsoleViews.size()) {
      if (!pages[i].shows("-" + text)) return failure("W34: a page does not get a change");
    }
    slowest_ms = std::max(slowest_ms, milliseconds_since(began));
    rig.loop().run([] { return false; }, std::chrono::milliseconds(50));
  }
  return slowest_ms;
}

// In percent of a core, for console and server together.
double cost_at_rest(Rig& rig, std::deque<OpenPage>& pages, const test::Process& console) {
  const auto used = [&] {
    return process_cpu_seconds(console.pid()) + process_cpu_seconds(rig.server().pid());
  };
  const auto rest = [&](std::chrono::seconds time) {
    for (const TimePoint end = Clock::now() + time; Clock::now() < end && !is_interrupted();) {
      for (OpenPage& page : pages) {
        if (page.has_news()) page.shows("");
      }
      rig.loop().run([] { return false; }, std::chrono::milliseconds(50));
    }
  };
  rest(std::chrono::seconds(1));  // the last change settles
  const double before = used();
  const std::int64_t seconds = std::max<std::int64_t>(rig.parameter("w34-rest-seconds"), 1);
  rest(std::chrono::seconds(seconds));
  return 100 * (used() - before) / static_cast<double>(seconds);
}

}  // namespace

Result<std::vector<Row>> run_console(Rig& rig) {
  const std::string program = CONCLAVE_BIN_DIR "/conclave";
  if (::access(program.c_str(), X_OK) != 0) return failure("W34 needs " + program);
  if (Result<void> filled = fill_for_console(rig); !filled) return filled.error();
  const test::TempDir folder;
  const std::string store = "127.0.0.1:" + std::to_string(rig.server().port());

  TimePoint began = Clock::now();
  test::Process status({program, "status", "--endpoints", store}, folder.path() / "status");
  const auto has_answered = [&] {
    return status.output().find("\nServices: ") != std::string::npos;
  };
  if (!test::wait_until(has_answered)) return failure("W34: no status\n" + status.output());
  const double status_ms = milliseconds_since(began);

  const std::uint16_t port = test::free_port();
  const test::Process console(
      {program, "console", "--endpoints", store, "--listen", "127.0.0.1:" + std::to_string(port)},
      folder.path() / "console");
  const auto is_ready = [&] {
    return test::http_get(port, "/metrics").body.find("reaches_store 1") != std::string::npos;
  };
  if (!test::wait_until(is_ready)) return failure("W34: no console\n" + console.output());

  std::deque<OpenPage> pages;
  double page_ms = 0;
  while (std::ssize(pages) < rig.parameter("w34-pages")) {
    began = Clock::now();
    OpenPage& page = pages.emplace_back(port, pages.size() % kConsoleViews.size());
    if (!page.shows("\"loaded\":true")) return failure("W34: a page does not show");
    page_ms = std::max(page_ms, milliseconds_since(began));
  }
  const Result<double> change_ms = slowest_change(rig, pages);
  if (!change_ms) return change_ms.error();
  return std::vector<Row>{
      {"W34",
       std::to_string(rig.parameter("w34-keys")) + " keys, " + std::to_string(pages.size()) +
           " open pages",
       {{"slowest page", "ms", page_ms, Better::lower},
        {"slowest change", "ms", *change_ms, Better::lower},
        {"CPU at rest", "% of a core", cost_at_rest(rig, pages, console), Better::lower},
        {"status", "ms", status_ms, Better::lower},
        {"console resident", "MiB", memory_of(console.pid()).resident_mib, Better::lower}}}};
}

}  // namespace conclave::bench
