// `render` through outages, restores, a wiped and a full store, a full disk, edits by hand, names
// that stop resolving, and signals.

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/base/random.h"
#include "conclave/render/planted_bugs.h"
#include "conclave/render/renderer.h"

#include "tests/recipes_sim/seeds.h"

namespace conclave::sim {
namespace {

constexpr char kServicesTemplate[] =
    "{{#services}}{{name}}:{{#available}} {{address}}{{/available}}\n{{/services}}";
constexpr char kKeysTemplate[] =
    "user={{value.k0}}\npassword={{value.k1}}\n{{#value.k2}}more={{value.k2}}\n{{/value.k2}}";

// The store has the keys k0 to k5. For services, each is an instance of s0 or s1 at a host of that
// name. The gateway refuses a file with a host that has no address.
class RenderRun final : public render::OutputFile, public render::Resolver {
 public:
  explicit RenderRun(std::uint64_t seed)
      : random_(seed), has_keys_(random_.chance(1, 2)), checks_installed_(random_.chance(1, 2)) {}

  std::vector<std::string> violations;
  std::string said;

  void run() {
    if (random_.chance(1, 2)) edit_by_hand();
    for (int i = 0; i < 150; ++i) {
      happen();
      if (!is_away_) seen_ = store_;
      if (!is_away_ || renderer_) take_round();
    }
    is_calm_ = true;
    // Whatever has gone before, a new instance or value must reach the gateway.
    for (const char* name : {"k0", "k1"}) {
      store_[name] = new_value();
      dead_.erase(name);
    }
    seen_ = store_;
    for (int i = 0; i < 2; ++i) take_round();
    const std::string wanted = has_keys_ ? "user=" + store_["k0"] + "\n" : " k0:" + store_["k0"];
    if (loaded_.find(wanted) == std::string::npos || loaded_ != file_) {
      violations.push_back("the gateway has \"" + loaded_ + "\" without " + wanted);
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
      is_unchecked_ = checks_installed_ && !is_putting_back_;
    });
  }
  void discard() override {}
  Result<void> remove() override {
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
    if (afresh || is_calm_ || random_.chance(1, 2)) known_dead_ = dead_;
    std::set<std::string> out = hosts;
    std::erase_if(out, [this](const std::string& host) { return !known_dead_.contains(host); });
    return out;
  }

 private:
  bool unlucky(std::uint64_t one_in) { return !is_calm_ && random_.chance(1, one_in); }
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

  void happen() {
    const std::string name = "k" + std::to_string(random_.below(6));
    const std::uint64_t kind = random_.below(30);
    if (kind < 12 && !is_full_) store_[name] = new_value();
    if (kind >= 12 && kind < 17) store_.erase(name);
    if (kind == 17) is_away_ = !is_away_;
    if (kind == 18) is_full_ = !is_full_;
    if (kind == 19) backup_ = store_;
    if (kind == 20) store_ = backup_;
    if (kind == 21) store_.clear();
    if (kind == 22) edit_by_hand();
    if (kind == 23) renderer_.reset();
    if (kind == 24 && renderer_) renderer_->set_template(parsed());
    if (kind == 25) dead_.erase(name);
    if (kind >= 26 && !store_.contains(name)) dead_.insert(name);
  }

  render::Template parsed() const {
    using Data = render::Template::Data;
    return (has_keys_ ? render::Template::parse(kKeysTemplate, Data::keys)
                      : render::Template::parse(kServicesTemplate, Data::services))
        .value();
  }

  std::shared_ptr<const DirectoryView> view() const {
    std::map<std::string, std::vector<InstancePointer>> instances;
    for (const auto& [name, port] : seen_) {
      instances[name < "k3" ? "s0" : "s1"].push_back(std::make_shared<const KnownInstance>(
          KnownInstance{.instance = {.id = name, .address = (name + ":").append(port)}}));
    }
    DirectoryView::Services services;
    for (auto& [name, list] : instances) {
      services[name] = std::make_shared<const ServiceView>(std::move(list));
    }
    return std::make_shared<const DirectoryView>(1, std::move(services),
                                                 std::vector<std::string>());
  }

  void take_round() {
    if (!renderer_) {
      renderer_ = std::make_unique<render::Renderer>(
          parsed(), *this, *this, render::RendererOptions{.path = "FILE", .min = 1});
    }
    had_no_space_ = false;
    const bool was_late = late_.has_value();
    const render::Round round = renderer_->round(has_keys_ ? render::RenderInput{.keys = &seen_}
                                                           : render::RenderInput{.view = view()});
    const bool repeats = was_late && round.next_within <= std::chrono::seconds(1);
    for (const std::string& line : round.lines) said += line + "\n";
    if (std::exchange(is_killed_, false)) {
      renderer_.reset();
    } else if (round.outcome && loaded_ != file_ && !repeats) {
      violations.emplace_back("a round has succeeded, and the gateway has another file");
    } else if (is_unchecked_ && !had_no_space_ && !is_accepted(file_.value_or(""))) {
      violations.emplace_back("a file stays that --check-installed has never accepted");
    } else if (is_owed() && !was_late && !late_ && !had_no_space_) {
      violations.emplace_back("a reload that has failed is not repeated");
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
      violations.push_back("there is no copy of " + old);
    }
    if (is_putting_back_) return;
    for (const std::string line : {"user=", "password="}) {
      const auto lacks = [&line](const std::string& text) {
        return text.find(line + "\n") != std::string::npos;
      };
      if (old.find(line) != std::string::npos && !lacks(old) && lacks(prepared_)) {
        violations.push_back("the file loses its " + line);
      }
    }
    if (seen_.empty() && (has_keys_ || prepared_.empty())) violations.emplace_back("below --min");
  }

  Random random_;
  const bool has_keys_;
  const bool checks_installed_;
  bool is_calm_ = false;
  int values_ = 0;

  render::Values store_;
  render::Values backup_;
  render::Values seen_;  // by the process
  bool is_away_ = false;
  bool is_full_ = false;
  std::set<std::string> dead_;
  std::set<std::string> known_dead_;

  std::unique_ptr<render::Renderer> renderer_;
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
};

std::vector<std::string> render_messages() {
  return {"a copy is in",        "has a value there", "keeps its last",
          "has no address",      "--check-installed", "keys begin with",
          "is up to date again", "is new, but",       "its earlier text again"};
}

SimReport run_render(std::uint64_t seed) {
  RenderRun run(seed);
  run.run();
  return report_of_output(run.violations, run.said, render_messages());
}

TEST(RenderSimulation, HoldsUnderFaults) {
  expect_no_violation(300, run_render, render_messages());
}

TEST(RenderSimulation, FindsEachPlantedBug) {
  expect_bugs_found(300, run_render,
                    {{PLANTED_BUG(render, trust_any_record)},
                     {PLANTED_BUG(render, write_missing_values)},
                     {PLANTED_BUG(render, keep_dead_names)},
                     {PLANTED_BUG(render, forget_reload)},
                     {PLANTED_BUG(render, forget_fallback)},
                     {PLANTED_BUG(render, forget_late_reload)},
                     {PLANTED_BUG(render, forget_mark)},
                     {PLANTED_BUG(render, reload_only_news)}});
}

}  // namespace
}  // namespace conclave::sim
