#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/session/session_core.h"
#include "conclave/session/turn/turn.h"
#include "conclave/store/types.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

// Compares what the processes believe with the true state of the store.
//
// Checked at every event of the run:
// - A turn that is held and valid() by its process's own clock has its key in the store, at its
//   fence, at the head of the queue. As there is one head, no two are ever valid at once, whoever
//   else queues. Paused processes are no exception: their clocks go on. Not held against it: keys
//   that an operator deleted and leases that one revoked, which nothing announces.
// - A turn that is granted had its key at the head of the queue at some time.
// - A guarded write gets through only while its fence is the head's, so fences never go back.
// - A release that was acknowledged left no key.
class Checker {
 public:
  Checker(Simulation& simulation, std::vector<std::string> names);

  void granted(const std::string& name, const std::shared_ptr<session::Claim>& turn);
  void released(const session::Claim& turn, const Result<void>& result);
  void check_held();
  void operator_deletes(const KeyValue& kv);
  void operator_revokes(LeaseId id);
  void fail(const std::string& what) { simulation.fail(what); }

  // The contender with the lowest create revision; nullptr: none. One whose key was overwritten
  // without its lease counts until the key is removed: its guard holds.
  const KeyValue* head(const std::string& name) const;
  // The key that etcdctl and Go's concurrency take for the holder's, which can be any key; nullptr:
  // none.
  const KeyValue* oldest_key(const std::string& name) const;

  Simulation& simulation;

 private:
  void changed(const std::vector<Event>& events);
  template <class Counts>
  const KeyValue* oldest(const std::string& name, Counts counts) const;

  ModelServer& server_;
  std::vector<std::string> names_;
  std::vector<std::pair<std::string, std::weak_ptr<session::Claim>>> held_;
  std::set<std::int64_t> were_head_;  // create revisions
  std::set<std::int64_t> broken_;     // create revisions
  std::map<std::string, std::int64_t> last_fence_;
};

// The key that guarded writes under a name go to; their value is the fence.
std::string resource_of(const std::string& name);

// The state that all processes of a run share.
struct Setting {
  World& world;
  ModelServer& server;
  Checker& checker;
  std::vector<std::string> names;
  bool calm = false;
  const bool& ending;  // nothing new is begun
};

// One process, and the contenders that share its session.
class Process final : public RecipeProcess {
 public:
  Process(Setting& setting, Weather weather);

  void start();
  bool idle() const;

 private:
  // One thread of control: waits for turns, works, releases, again and again.
  struct Worker {
    bool busy = false;
    int writes_left = 0;
    std::string name;
    std::shared_ptr<session::Claim> turn;
  };

  void act(Worker& worker);
  void pause_then_act(Worker& worker);
  void on_result(Worker& worker, const Result<void>& result);
  void work(Worker& worker);
  void write(Worker& worker);
  void release(Worker& worker);

  Setting& setting_;
  std::vector<std::unique_ptr<Worker>> workers_;
};

// Contends as etcdctl and Go's concurrency package do: it puts the key `<name>/<lease-hex>`, holds
// the lock when that key has the lowest create revision, and deletes the key by name.
class ForeignContender {
 public:
  ForeignContender(Setting& setting, LeaseId lease) : setting_(setting), lease_(lease) {}

  void start();

 private:
  void enter();
  void poll();
  void leave();

  Setting& setting_;
  LeaseId lease_;
  std::string key_;
  std::string name_;
  bool dead_ = false;
};

}  // namespace conclave::sim
