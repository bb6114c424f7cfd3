// `render` through outages, restores, a wiped and a full store, a full disk, edits by hand, names
// that stop resolving, refused reloads, and signals.

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/registry/entries.h"
#include "conclave/registry/following/directory_core.h"
#include "conclave/render/followed_keys.h"
#include "conclave/render/renderer.h"

#include "planted_bugs.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_faults.h"

namespace conclave::sim {
namespace {

using namespace std::chrono_literals;

constexpr char kServicesTemplate[] =
    "{{#services}}{{name}}:{{#available}} {{address}}{{/available}}\n{{/services}}";
constexpr char kKeysTemplate[] =
    "user={{value.k0}}\npassword={{value.k1}}\n{{#value.k2}}more={{value.k2}}\n{{/value.k2}}";

constexpr char kPrefix[] = "config/";

// One run of `render`, which follows either the keys or the registry.
class RenderProcess final : public RecipeProcess {
 public:
  RenderProcess(ModelServer& server, bool has_keys, int& sessions_lost)
      : RecipeProcess(server, draw_weather(server.world()), false, sessions_lost) {
    if (has_keys) {
      const auto collect = [this](machine::FollowUpdate update) {
        keys_.collect(std::move(update));
      };
      follower_.emplace(client_, machine::FollowOptions::of_prefix(kPrefix), collect).start();
      return;
    }
    registry::DirectoryConfig config;
    config.keep.keep_for = world_.chance(1, 2) ? 0s : 5s;
    directory_ = std::make_shared<registry::DirectoryCore>(client_, config);
    executor_.post([this] { directory_->start(); });
  }

  // nullopt: the store has not answered yet.
  std::optional<render::RenderInput> input() {
    if (directory_) {
      const auto view = directory_->view();
      return view ? std::optional(render::RenderInput{.view = view}) : std::nullopt;
    }
    has_loaded_ = has_loaded_ || keys_.has_changes();
    keys_.apply();
    return has_loaded_ ? std::optional(render::RenderInput{.keys = &keys_.values}) : std::nullopt;
  }

  std::optional<render::Renderer> renderer;

 private:
  render::FollowedKeys keys_{kPrefix};
  bool has_loaded_ = false;
  std::optional<machine::AsyncFollower> follower_;
  std::shared_ptr<registry::DirectoryCore> directory_;
};

// The store has the keys k0 to k5. For services, each is an instance of s0 or s1 at a host of that
// name. The gateway refuses a file with a host that has no address.
class RenderSimulation final : public Simulation,
                               public render::OutputFile,
                               public render::Resolver {
 public:
  explicit RenderSimulation(std::uint64_t seed)
      : Simulation(seed), has_keys_(world.chance(1, 2)), checks_installed_(world.chance(1, 2)) {}

  std::string said;

  void run() {
    if (world.chance(1, 2)) edit_by_hand();
    restart();
    for (int i = 0; i < 150; ++i) {
      happen();
      advance(world.between(10ms, 1s));
      take_round();
    }
    ending = true;
    refuses_ = false;
    processes_.back()->heal();
    advance(10s);
    // Whatever has gone before, a new instance or value must reach the gateway.
    const std::string value = new_value();
    for (const char* name : {"k0", "k1"}) {
      put(name, value);
      dead_.erase(name);
    }
    // A follower may need some probes to notice a restored store.
    advance(1min);
    for (int i = 0; i < 2; ++i) take_round();
    const std::string wanted = has_keys_ ? "user=" + value + "\n" : " k0:" + value;
    if (loaded_.find(wanted) == std::string::npos || loaded_ != file_) {
      fail("the gateway has \"" + loaded_ + "\" without " + wanted);
    }
  }

  Result<std::optional<std::string>> read() override { return file_; }
  std::string read_record() override { return record_; }
  Result<void> write_record(const std::string& text) override {
    return attempt([&] { record_ = text; });
  }
  Result<std::string> save(const std::string& text) override {
    if (Result<void> saved = attempt([&] { saved_.insert(text); }); !saved) return saved.error();
    return std::string("copy");
  }
  std::optional<std::string> read_fallback() override { return fallback_; }
  Result<void> write_fallback(const std::string& text) override {
    return checks_installed_ ? attempt([&] { fallback_ = text; }) : Result<void>();
  }
  void remove_fallback() override {
    // This is the last step in installing a new file.
    if (refusal_ && std::exchange(is_installing_, false)) refusal_->has_new_file = true;
    if (!is_killed_) fallback_.reset();
  }
  Result<void> prepare(const std::string& text, bool checks) override {
    if (checks && unlucky(20)) edit_by_hand();
    if (checks && !checks_installed_ && !is_accepted(text)) return Error{Errc::refused, "--check"};
    is_putting_back_ = !checks;
    return attempt([&] { prepared_ = text; });
  }
  Result<void> install() override {
    return attempt([&] {
      judge();
      file_ = prepared_;
      is_installing_ = !is_putting_back_;
      is_unchecked_ = checks_installed_ && !is_putting_back_;
    });
  }
  void discard() override {}
  Result<void> remove() override {
    is_installing_ = false;
    return attempt([&] { file_.reset(); });
  }
  Result<void> check_installed() override {
    is_killed_ = is_killed_ || (checks_installed_ && unlucky(10));
    if (!checks_installed_ || is_accepted(file_.value_or(""))) {
      is_unchecked_ = is_unchecked_ && is_killed_;
      return {};
    }
    if (unlucky(4)) edit_by_hand();
    return Error{Errc::refused, "--check-installed"};
  }
  Result<void> exec() override {
    if (!is_killed_) asked_for_ = file_;
    if (refusal_ && now() < refusal_->at + (refusal_->has_new_file ? 30s : 60s)) {
      fail("a refused reload is repeated too soon");
    }
    refusal_.reset();
    if (refuses_) {
      refusal_ = Refusal{.at = now()};
      return Error{Errc::would_block, "--exec has exited"};
    }
    // The gateway hangs, and serves this request after the next one. The process may not live to
    // see the timeout.
    if (!is_killed_ && unlucky(20)) {
      late_ = file_.value_or("");
      is_killed_ = unlucky(3);
      return Error{Errc::timed_out, "--exec took longer"};
    }
    return attempt([&] { loaded_ = std::exchange(late_, {}).value_or(file_.value_or("")); });
  }
  void mark_reload(bool is_open) override {
    if (!is_killed_) has_mark_ = is_open;
  }
  bool has_reload_mark() override { return has_mark_; }
  std::set<std::string> without_address(const std::set<std::string>& hosts, bool afresh) override {
    if (afresh || ending || world.chance(1, 2)) known_dead_ = dead_;
    std::set<std::string> out = hosts;
    std::erase_if(out, [this](const std::string& host) { return !known_dead_.contains(host); });
    return out;
  }

 private:
  struct Refusal {
    Instant at{};
    bool has_new_file = false;
  };

  // The renderer's clock also jumps, so that a short run sees the end of a back-off.
  Instant now() const { return world.now() + skipped_; }
  bool may_back_off() const {
    return refusal_ && now() < refusal_->at + (refusal_->has_new_file ? 30s : 300s);
  }
  bool unlucky(std::uint64_t one_in) { return !ending && world.chance(1, one_in); }
  std::string new_value() { return std::to_string(++values_); }
  void edit_by_hand() {
    file_ = "by hand " + new_value() + "\n";
    is_unchecked_ = false;
  }
  bool is_accepted(const std::string& text) const {
    return std::ranges::none_of(dead_, [&text](const std::string& host) {
      return text.find(" " + host + ":") != std::string::npos;
    });
  }

  // The disk may be full. After SIGKILL nothing has any effect.
  Result<void> attempt(const std::function<void()>& effect) {
    is_killed_ = is_killed_ || unlucky(40);
    if (is_killed_ || unlucky(25)) {
      had_no_space_ = true;
      return Error{Errc::io, "no space"};
    }
    effect();
    return {};
  }

  static std::string service_of(const std::string& name) { return name < "k3" ? "s0" : "s1"; }
  std::string key_of(const std::string& name) const {
    return has_keys_ ? kPrefix + name : registry::instance_key(service_of(name), name);
  }
  void put(const std::string& name, const std::string& value) {
    const Instance instance{.address = name + ":" + value};
    apply(Put{.key = key_of(name), .value = has_keys_ ? value : registry::encode(instance, {})});
  }

  void restart() {
    refusal_.reset();
    if (!processes_.empty()) processes_.back()->executor().crash();
    processes_.push_back(std::make_unique<RenderProcess>(server, has_keys_, sessions_lost_));
  }

  void happen() {
    RenderProcess& process = *processes_.back();
    const std::string name = "k" + std::to_string(below(6));
    const std::uint64_t kind = below(34);
    if (kind < 12) put(name, new_value());
    if (kind < 6) dead_.erase(name);
    if (kind >= 12 && kind < 17) apply(Delete{.key = key_of(name)});
    if (kind == 17) server.go_away(world.between(1s, 8s));
    if (kind == 18) fill_store(server, world.between(1s, 8s));
    if (kind == 19) back_up_or_restore(/*same_id=*/world.chance(1, 2));
    if (kind == 20) compact();
    if (kind == 21) wipe_store(server, /*same_id=*/world.chance(1, 2));
    if (kind == 22) edit_by_hand();
    if (kind == 23) restart();
    if (kind == 24 && process.renderer) {
      process.renderer->set_template(parsed());
      process.renderer->end_back_off();
      refusal_.reset();
    }
    // A host may lose its address while its instance is still announced, and others change.
    if (kind == 25) {
      dead_.insert(name);
      put("k" + std::to_string(below(6)), new_value());
    }
    if (kind == 26) process.strike();
    if (kind == 27) refuses_ = world.chance(1, 3);
    if (kind == 28 || kind == 29) skipped_ += world.between(10s, 200s);
    if (kind >= 30 && server.store().find(key_of(name)) == nullptr) dead_.insert(name);
  }

  render::Template parsed() const {
    using Data = render::Template::Data;
    return (has_keys_ ? render::Template::parse(kKeysTemplate, Data::keys)
                      : render::Template::parse(kServicesTemplate, Data::services))
        .value();
  }

  void take_round() {
    RenderProcess& process = *processes_.back();
    const std::optional<render::RenderInput> input = process.input();
    if (!input) return;
    if (!process.renderer) {
      process.renderer.emplace(parsed(), *this, *this,
                               render::RendererOptions{.path = "FILE", .min = 1});
    }
    is_input_empty_ = has_keys_ ? input->keys->empty() : input->view->services().empty();
    had_no_space_ = false;
    is_installing_ = false;
    const bool was_late = late_.has_value();
    const render::Round round = process.renderer->round(*input, now());
    const bool repeats = was_late && round.next_within <= std::chrono::seconds(1);
    for (const std::string& line : round.lines) said += line + "\n";
    if (std::exchange(is_killed_, false)) {
      restart();
    } else if (round.outcome && loaded_ != file_ && !repeats) {
      fail("a round has succeeded, and the gateway has another file");
    } else if (is_unchecked_ && !had_no_space_ && !is_accepted(file_.value_or(""))) {
      fail("a file stays that --check-installed has never accepted");
    } else if (is_owed() && !was_late && !late_ && !had_no_space_ && !may_back_off()) {
      fail("a reload that has failed is not repeated");
    } else if (!round.outcome && !may_back_off() &&
               round.outcome.error().message.ends_with("back-off")) {
      fail("the back-off lasts too long");
    }
  }

  // Whether the gateway lacks a file that it was asked to load, and that is known as render's.
  bool is_owed() const {
    const std::string text = file_.value_or("");
    return asked_for_ == text && loaded_ != text && is_accepted(text) &&
           render::Record::decode(record_).digests.contains(digest_of(text));
  }

  // The promises about the file that is about to be replaced.
  void judge() {
    const std::string old = file_.value_or("");
    if (old.starts_with("by hand") && !saved_.contains(old)) {
      fail("there is no copy of " + old);
    }
    if (is_putting_back_) return;
    for (const std::string line : {"user=", "password="}) {
      const auto lacks = [&line](const std::string& text) {
        return text.find(line + "\n") != std::string::npos;
      };
      if (old.find(line) != std::string::npos && !lacks(old) && lacks(prepared_)) {
        fail("the file loses its " + line);
      }
    }
    if (is_input_empty_ && (has_keys_ || prepared_.empty())) fail("below --min");
  }

  const bool has_keys_;
  const bool checks_installed_;
  int values_ = 0;

  std::set<std::string> dead_;
  std::set<std::string> known_dead_;

  std::vector<std::unique_ptr<RenderProcess>> processes_;  // only the last one runs
  int sessions_lost_ = 0;
  bool is_input_empty_ = false;  // in this round
  bool is_killed_ = false;
  std::optional<std::string> file_;
  std::string record_;
  std::optional<std::string> fallback_;
  bool is_unchecked_ = false;  // the file is new, and --check-installed has not accepted it
  bool had_no_space_ = false;  // in this round
  std::string prepared_;
  bool is_putting_back_ = false;
  std::set<std::string> saved_;
  std::string loaded_;
  std::optional<std::string> late_;
  std::optional<std::string> asked_for_;  // the file at the last --exec
  bool has_mark_ = false;
  bool refuses_ = false;            // the gateway refuses every reload
  std::optional<Refusal> refusal_;  // of the last --exec, unless a signal has come since
  bool is_installing_ = false;      // in this round, a new file
  Duration skipped_{};
};

std::vector<std::string> render_messages() {
  return {"a copy is in",          "has a value there", "keeps its last",
          "has no address",        "--check-installed", "keys begin with",
          "is up to date again",   "is new, but",       "its earlier text again",
          "has refused the reload"};
}

SimReport run_render(std::uint64_t seed) {
  RenderSimulation simulation(seed);
  simulation.run();
  return report_of_output(simulation.report.violations, simulation.said, render_messages());
}

TEST(RenderSimulation, HoldsUnderFaults) {
  expect_no_violation(300, run_render, render_messages());
}

TEST(RenderSimulation, FindsEachPlantedBug) {
  expect_bugs_found(1500, run_render,
                    {{PLANTED_BUG(render, trust_any_record)},
                     {PLANTED_BUG(render, write_missing_values)},
                     {PLANTED_BUG(render, keep_dead_names)},
                     {PLANTED_BUG(render, forget_reload)},
                     {PLANTED_BUG(render, forget_fallback)},
                     {PLANTED_BUG(render, forget_late_reload)},
                     {PLANTED_BUG(render, forget_mark)},
                     {PLANTED_BUG(render, reload_only_news)},
                     {PLANTED_BUG(render, repeat_refused_reload)},
                     {PLANTED_BUG(render, hold_new_file_back)}});
}

}  // namespace
}  // namespace conclave::sim
