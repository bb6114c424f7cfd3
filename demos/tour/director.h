#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "conclave/play/director.h"

namespace tour {

// Runs the programs of demos/examples, shows what they print, and checks it.
class Director : public play::Director {
 public:
  using play::Director::Director;

 private:
  using Listener = std::function<void(const std::string& who, const std::string& line)>;

  bool play() override;
  bool sum_up() override;
  void hear(const std::string& who, const std::string& line) override;
  void update() override {}
  bool on_end(const std::string& who) override;

  // Each returns false if it could not be played to its end. A broken promise goes to judge().
  bool show_lock();
  bool show_election();
  bool show_semaphore();
  bool show_registry();

  void introduce(const std::string& title, const std::string& text, const std::string& sources);
  // `words` are the example's name, and its arguments after the endpoint.
  bool start_example(const std::string& who, std::vector<std::string> words,
                     play::Streams streams = {});
  void tell(const std::string& who, const std::string& what);
  void judge(bool is_kept, const std::string& kept, const std::string& broken);

  // These two belong to the part that is being shown.
  Listener listener_;
  std::set<std::string> finished_;  // the examples that have exited with status 0
  int promises_kept_ = 0;
};

}  // namespace tour
