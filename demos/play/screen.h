#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/play/story_time.h"

namespace play {

enum class Tone { plain, good, bad, heading };

// Standard output as a timeline of at most 80 columns, with a status of one or more lines below it
// that is rewritten in place. Without a terminal there is no status and no colour; with NO_COLOR in
// the environment, no colour. Not thread-safe.
class Screen {
 public:
  Screen();
  ~Screen();
  Screen(const Screen&) = delete;
  Screen& operator=(const Screen&) = delete;

  void heading(std::string_view text);
  void event(StoryTime at, std::string_view who, std::string_view what, Tone tone = Tone::plain);
  void text(std::string_view text, Tone tone = Tone::plain);
  // Shows the lines, cut to the terminal's width and height. An empty list removes the status.
  void status(std::vector<std::string> lines);

  // The errno with which writing to standard output failed; 0 if it did not.
  int failure() const { return failure_; }

 private:
  void line(std::string_view text, Tone tone);
  void erase_status();
  void draw_status();
  void flush();

  const bool terminal_;
  const bool colours_;
  std::vector<std::string> status_;
  std::size_t drawn_ = 0;  // lines of the status on the terminal
  int failure_ = 0;
};

}  // namespace play
