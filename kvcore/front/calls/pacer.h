#pragma once

#include <functional>
#include <vector>

#include "conclave/front/connections/timers.h"

namespace conclave::front {

// Limits the total rate of responses on all watch streams.
//
// Sending a response costs much more than adding an event to one. When the streams together exceed
// one response per `response_cost`, the pacer delays their next rounds. Each response then batches
// several revisions, which raises event throughput and leaves time for writes. Below that rate no
// stream waits.
class Pacer {
 public:
  using Work = std::function<void()>;

  // `response_cost`: the average time between two responses, over all streams, that the machine can
  // sustain.
  Pacer(Timers& timers, Clock::duration response_cost)
      : timers_(timers), response_cost_(response_cost) {}

  // Call it when a stream has sent this many responses. Runs `next` when the stream may have its
  // next round, mostly at once.
  void sent(int responses, Work next);

 private:
  // The burst allowance: an idle pacer saves up at most this much time.
  static constexpr std::chrono::milliseconds kCredit{10};

  void pay(int responses);
  void run_waiting();

  Timers& timers_;
  const Clock::duration response_cost_;
  std::vector<Work> waiting_;
  int waiting_responses_ = 0;
  Time next_round_at_{};  // streams wait until then; each response adds response_cost_
};

}  // namespace conclave::front
