// Runs three copies of demos/examples/tasks.cc, kills one in mid-task, and checks what they print.

#include <algorithm>
#include <chrono>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "conclave/play/director.h"

namespace {

constexpr char kUsage[] =
    "usage: batch_of_tasks [--server PATH]\n"
    "\n"
    "Starts a server and three workers on this machine, and kills a worker in mid-task.\n"
    "\n"
    "  --server PATH  the store: conclaved or etcd (default: conclaved beside this program)\n"
    "\n"
    "Exit status: 0 all checks passed; 1 a step or a check failed; 2 usage.\n";
constexpr std::size_t kVideos = 6;

class Director final : public play::Director {
 public:
  using play::Director::Director;

 private:
  bool play() override {
    screen().heading("A batch of tasks: a worker dies, and the next one carries on");
    screen().text(
        "   Three workers encode six videos, two at a time, and save each part.\n"
        "   Source: demos/examples/tasks.cc\n");
    if (!start_server()) return false;
    for (const char* who : {"worker-1", "worker-2", "worker-3"}) {
      if (!checked(stage().start(who, {play::own_directory() + "/examples/tasks", endpoint()}))) {
        return false;
      }
      ++workers_;
    }
    if (!wait_for("a video has its first part", [&] { return !victim_.empty(); })) return false;
    stage().remove(victim_);
    --workers_;
    screen().event(now(), victim_, "is killed with SIGKILL; its lease now has to expire");
    return wait_for("the other workers are done", [&] { return workers_ == 0; });
  }

  // A line is "ID has part N" or "ID is finished". The latter sorts after the parts.
  void hear(const std::string& who, const std::string& line) override {
    screen().event(now(), who, line);
    lines_[line.substr(0, line.find(' '))].push_back(line);
    if (victim_.empty()) victim_ = who;
  }

  bool on_end(const std::string& who) override {
    if (!who.starts_with("worker") || stage().child(who).exit_status() != 0) return false;
    listen(std::chrono::milliseconds(0));  // what it printed last
    stage().remove(who);
    --workers_;
    return true;
  }

  bool sum_up() override {
    const auto is_done_once = [](const auto& video) {
      std::vector<std::string> lines = video.second;
      std::ranges::sort(lines);
      return lines.back().ends_with("finished") && std::ranges::adjacent_find(lines) == lines.end();
    };
    const bool is_kept = lines_.size() == kVideos && std::ranges::all_of(lines_, is_done_once);
    screen().text(
        is_kept ? "\n   OK: each video was finished once, and no saved part was encoded again."
                : "\n   BROKEN: a video is unfinished, or a saved part was encoded again.",
        is_kept ? play::Tone::good : play::Tone::bad);
    return is_kept;
  }

  void update() override {}

  int workers_ = 0;                                        // that still run
  std::string victim_;                                     // the first to save a part
  std::map<std::string, std::vector<std::string>> lines_;  // by video
};

}  // namespace

int main(int argc, char** argv) {
  if (!play::output_is_open()) return 1;
  std::vector<std::string> words(argv + 1, argv + argc);
  const std::string server =
      play::take_option(words, "--server").value_or(play::own_directory() + "/conclaved");
  if (!words.empty()) return play::print_usage(kUsage, words[0]);
  auto directory = play::TemporaryDirectory::make();
  if (!directory) {
    std::cerr << "batch_of_tasks: " << directory.error().message << "\n";
    return 1;
  }
  return Director(server, std::move(*directory)).perform();
}
