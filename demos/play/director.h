#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/play/screen.h"
#include "conclave/play/stage.h"

namespace play {

// The common part of the demos' directors: it starts a store and other processes, and plays steps.
// Each step waits for its effect, and fails if that does not come in time.
class Director {
 public:
  // `server` is the program of the store: conclaved or etcd. From now on a signal that asks this
  // process to end, or a closed pipe on standard output, ends the play.
  Director(std::string server, TemporaryDirectory directory);
  virtual ~Director() = default;

  // Plays the demo, sums it up, and returns the exit status of the program.
  int perform();

 protected:
  // Returns true if every step succeeded.
  virtual bool play() = 0;
  // Prints what happened, and whether it was safe. True: it was.
  virtual bool sum_up() = 0;
  // Takes a line that a process has printed on its standard output.
  virtual void hear(const std::string& who, const std::string& line) = 0;
  // Called after each poll of the processes' output, at least every 0.1 s.
  virtual void update() = 0;
  // Called for a process that has ended and was not removed from the stage. True: that was
  // expected, and the process has been removed. False: the play ends.
  virtual bool on_end(const std::string& /*who*/) { return false; }

  bool start_server() { return start_servers(1); }
  // The members of one cluster.
  bool start_servers(int count);
  // Kills the cluster's leader, which it finds with the `conclave` binary beside this program.
  bool kill_leading_server();
  bool wait_for(const std::string& what, const std::function<bool()>& has_come);
  // Waits for new lines until `timeout` has passed, and gives each to hear().
  void listen(std::chrono::milliseconds timeout);
  bool fail(const std::string& why);
  bool checked(const conclave::Result<void>& result);
  // Starts a command, hears what it prints, and waits for its end. True: it succeeded.
  bool run(const std::string& who, const std::vector<std::string>& command);
  // The signal that asked this process to end, or 0.
  static int interrupted_by();

  StoryTime now() const;
  // With commas between them, if there are several servers.
  const std::string& endpoint() const { return endpoint_; }
  Screen& screen() { return screen_; }
  Stage& stage() { return stage_; }

 private:
  bool launch_servers(int count);
  // Empty: none is known to lead.
  std::string leading_server() const;

  const std::string server_;
  const conclave::Instant began_;
  std::chrono::seconds step_timeout_{60};
  std::string endpoint_;
  std::map<std::string, std::string> servers_;  // names, by endpoint
  Screen screen_;
  Stage stage_;
};

// The directory that contains this program.
std::string own_directory();

// Takes "NAME VALUE" out of a command line's words, and returns the value.
std::optional<std::string> take_option(std::vector<std::string>& words, const std::string& name);

// Answers a word of the command line that no option has taken, and returns the exit status: 0 if
// the word asks for help, and otherwise 2, with the text on stderr.
int print_usage(std::string_view usage, const std::string& word);

// Returns false, with a message on stderr, if standard output is closed. The next file to be opened
// would then get descriptor 1 and receive the output.
bool output_is_open();

}  // namespace play
