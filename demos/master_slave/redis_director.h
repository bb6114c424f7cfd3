#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "conclave/master_slave/redis_writer.h"
#include "conclave/play/director.h"

namespace master_slave {

// The second act: three machines, each with a Redis and a `conclave elect` that runs the hooks in
// hooks/redis. Each reaches the store through a relay, which is stopped to cut it off.
class RedisDirector : public play::Director {
 public:
  // `programs` is the directory of redis-server and redis-cli.
  RedisDirector(std::string server, std::string programs, play::TemporaryDirectory directory)
      : play::Director(std::move(server), std::move(directory)), programs_(std::move(programs)) {}

 private:
  struct Machine {
    std::string name;  // also that of its `conclave elect` on the stage
    std::string port;
    std::string relay_address{};

    std::string address() const { return "127.0.0.1:" + port; }
    std::string redis() const { return name + "-server"; }
    std::string relay() const { return name + "-relay"; }
  };
  // The writes acknowledged during a step, and how many of them the master lacks after it.
  struct Losses {
    std::string step;
    std::size_t acknowledged = 0;
    std::size_t lost = 0;
  };

  bool play() override;
  bool sum_up() override;
  void hear(const std::string& who, const std::string& line) override;
  void update() override;
  void hear_discovery(const std::string& line);
  void hear_registry_change(const std::string& line);

  bool gather();
  bool kill_master();
  bool freeze_master();
  bool thaw(const Machine& former, play::LineClient& client);
  bool cut_off_master();
  bool hand_over();
  void dismiss();

  bool boot(const Machine& machine);
  std::vector<std::string> command(std::vector<std::string> words) const;
  // Waits until the registry names a master other than `former`, and the writer gets through.
  bool replaced(const Machine& former);
  // Waits until all stand for election, two follow the master, and the writer gets through.
  bool settled();
  bool writer_gets_through();
  bool count_losses(const std::string& step);
  // The one that the registry has named last.
  const Machine& master() const { return machines_.at(master_); }

  const std::string programs_;
  std::vector<Machine> machines_;
  std::size_t master_ = 0;
  std::vector<std::string> discovered_;  // the lines of an answer that is not yet whole
  bool has_master_ = false;
  std::string registry_change_;       // PUT or DELETE, if its key comes next
  std::set<std::string> registered_;  // the keys of the masters
  std::size_t registered_most_ = 0;
  std::size_t candidates_ = 0;  // keys in the election, when last read
  std::size_t counted_ = 0;     // writes that are in losses_
  std::vector<Losses> losses_;
  bool is_played_ = false;
  RedisWriter writer_;
};

}  // namespace master_slave
