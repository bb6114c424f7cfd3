#include "tests/sim/recipes/recipe_process.h"

#include <string>

// A simulated process crashes without closing its session, so the session and its claims still own
// each other. A real crash would free them. The tests in tests/system/recipes do check for leaks.
extern "C" const char* __asan_default_options() {  // NOLINT(bugprone-reserved-identifier)
  return "detect_leaks=0";
}

namespace conclave::sim {

using namespace std::chrono_literals;

Weather draw_weather(World& world) {
  const auto perhaps = [&world](std::uint64_t most) {
    return world.chance(1, 2) ? world.random().below(most + 1) : 0;
  };
  Weather weather;
  weather.request_lost = perhaps(60);
  weather.reply_lost = perhaps(60);
  weather.certainly_unsent = perhaps(60);
  weather.slow = perhaps(100);
  weather.stray = perhaps(60);
  weather.watch_fails = perhaps(50);
  return weather;
}

RecipeProcess::RecipeProcess(ModelServer& server, Weather weather, bool calm, int& sessions_lost)
    : world_(server.world()),
      executor_(world_, world_.between(0s, 1000s),
                calm ? 0 : static_cast<std::int64_t>(world_.random().below(40'001)) - 20'000),
      client_(server, executor_, weather),
      sessions_lost_(sessions_lost) {
  session_config_.ttl = world_.between(2s, 6s);
  session_config_.margin = session::default_margin(session_config_.ttl);
  session_config_.open_timeout = 5s;
  session_config_.close_timeout = 2s;
}

void RecipeProcess::strike() {
  if (world_.chance(1, 2)) return client_.cut_off(world_.between(50ms, 9s));
  if (executor_.paused() || executor_.crashed()) return;
  executor_.pause();
  world_.after(world_.between(10ms, 9s), [this] { executor_.resume(); });
}

void RecipeProcess::heal() {
  client_.set_weather({});
  if (executor_.paused()) executor_.resume();
}

void RecipeProcess::check_at_rest(Simulation& simulation) {
  if (executor_.crashed() || simulation.failed()) return;
  // A renewal that is under way has a timer too.
  for (int i = 0; i < 10 && executor_.timers() > 1; ++i) simulation.advance(20ms);
  if (client_.watches() == 0 && executor_.timers() <= 1) return;
  simulation.fail("an idle process has " + std::to_string(client_.watches()) + " watches and " +
                  std::to_string(executor_.timers()) + " timers");
}

bool RecipeProcess::has_session() {
  if (session_ && session_->valid()) return true;
  if (opening_) return false;
  if (session_) {
    ++sessions_lost_;
    session_->close({Errc::session_lost, "lost"}, [](const Result<void>&) {});
  }
  opening_ = true;
  session_ =
      std::make_shared<session::SessionCore>(client_, session_config_, world_.random().next());
  session_->open([this](const Result<void>& opened) {
    opening_ = false;
    if (!opened) session_.reset();
  });
  return false;
}

}  // namespace conclave::sim
