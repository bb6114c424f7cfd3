#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"

namespace conclave::cli {

// A turn and its session. The session is declared first, so that it outlives the turn.
template <class Turn>
struct Won {
  Session session;
  Turn turn;
};

// How a verb is to wait for its turn.
struct WaitTerms {
  bool only_if_free = false;  // for --timeout 0: does not wait
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // Prints `text` to stderr if `place` differs from that of the last printed text, or that was a
  // minute ago. Empty with --quiet.
  std::function<void(const std::string& place, const std::string& text)> tell{};
  bool after_outage = false;  // the store was away, or the place in the queue was lost
  Instant opened_at{};        // of the session

  // Waits that long, or until the wait is over. Errors: cancelled; would_block or timed_out.
  Result<void> pause(Duration length) const;
};

// The session of a process that runs a command.
SessionOptions session_options(std::chrono::seconds ttl, std::chrono::milliseconds open_timeout);

// The options for a wait in the queue of a lock or an election.
AcquireOptions queue_options(const std::string& name, const WaitTerms& terms);

// Waits for a turn until --timeout. If the session is lost meanwhile, because the store was
// unreachable or this process suspended for too long, it opens another and queues again at the end.
// Says on stderr what it waits for, unless --quiet is set.
//
// If the store does not answer when the wait ends, leaving the queue takes up to 1.5 s more. If the
// store is unreachable or full when the wait begins, this waits for it, too; with --timeout 0 only
// for --command-timeout, and not for room.
class TurnWait {
 public:
  // `what`: "the lock deploy", for messages. --timeout counts from here.
  TurnWait(const Arguments& arguments, std::string what, std::chrono::seconds ttl,
           std::stop_token stop);

  // `take(client, session, terms)` waits for the turn and returns Result<Turn>. Errors: those of
  // `take` and of opening a session; unavailable: the store is unreachable; if the store returns
  // invalid_argument, this returns refused.
  //
  // If the store stops answering just then, a turn can be lost before it is of any use.
  // `is_usable(turn)` blocks until that is decided; if it returns false, the turn is given up, and
  // the wait begins again.
  template <class Turn, class Take>
  Result<Won<Turn>> win(Client& client, Take take,
                        const std::function<bool(Turn&)>& is_usable = {}) {
    for (;;) {
      auto session = open(client);
      if (!session) return session.error();
      Result<Turn> turn = take(client, *session, terms());
      if (turn) catch_up(*session);
      if (turn && (!is_usable || is_usable(*turn))) {
        return Won<Turn>{std::move(*session), std::move(*turn)};
      }
      const Error error = turn ? lost_at_once() : turn.error();
      if (!starts_over(error)) return of_store(error);
    }
  }

  // For a verb that must not wait for ever: ends the wait at `deadline`, if --timeout does not end
  // it before.
  void end_by(Instant deadline) { deadline_ = std::min(deadline_.value_or(deadline), deadline); }

 private:
  bool only_once() const { return deadline_ && *deadline_ <= began_; }
  bool over() const;
  Result<Session> open(Client& client);
  WaitTerms terms() const;
  void hold_back() const;
  void catch_up(const Session& session) const;
  bool starts_over(const Error& error);
  bool waits_for_room(const Error& error);
  static Error lost_at_once();

  std::string what_;
  std::chrono::seconds ttl_;
  std::chrono::milliseconds command_timeout_;
  std::stop_token stop_;
  bool quiet_;
  bool after_outage_ = false;
  bool lost_place_ = false;
  bool told_full_ = false;
  Instant opened_at_{};
  Instant began_;
  std::optional<Instant> deadline_;
};

}  // namespace conclave::cli
