#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <boost/intrusive/list.hpp>

#include "conclave/api/credentials.h"
#include "conclave/api/errors.h"
#include "conclave/front/calls/pacer.h"
#include "conclave/front/calls/renewal_rounds.h"
#include "conclave/front/connections/mailbox.h"
#include "conclave/front/connections/timers.h"
#include "conclave/front/hooks.h"
#include "conclave/front/http/fields.h"
#include "conclave/front/memory/admission.h"
#include "conclave/front/memory/request_cost.h"
#include "conclave/front/pages/front_counts.h"
#include "conclave/front/pages/method_counts.h"
#include "conclave/front/request_handler.h"

namespace conclave::front {

// A call that is not answered yet.
class OpenCall : public boost::intrusive::list_base_hook<
                     boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  struct Terms {
    bool is_endless = false;      // a stream that runs until it is cancelled
    bool wants_leader = false;    // the client asked to be refused when there is no leader
    Time deadline = Time::max();  // when the client stops waiting
  };

  // Ends the call with `reason` without waiting for the handler's answer. Responses that were
  // already passed to the session are still sent.
  virtual void give_up(api::Refusal reason) = 0;

  const Terms& terms() const { return terms_; }

 protected:
  explicit OpenCall(const Terms& terms) : terms_(terms) {}
  ~OpenCall() = default;

 private:
  const Terms terms_;
};

struct CallLimits {
  std::uint64_t memory_bytes_max = kDefaultClientMemoryBytes;  // see MemoryBudget
  std::size_t fields_max = fields_max_for(128);                // of a request
  std::size_t message_bytes_max = 2 << 20;
  Clock::duration watch_response_cost{};  // see Pacer
  bool times_calls = false;
};

// The open calls of a front, and the objects that all of them use.
//
// Threads: use everything except `mailbox` on the mailbox's thread only. Lifetime: the calls share
// this object and may outlive the front if the handler answers late. Once all calls are closed,
// `handler` and `timers` are no longer used.
class Calls {
 public:
  Calls(RequestHandler& handler, std::shared_ptr<Mailbox> mailbox, Timers& timers,
        const CallLimits& limits)
      : handler(handler),
        mailbox(std::move(mailbox)),
        timers(timers),
        limits(limits),
        pacer(timers, limits.watch_response_cost) {}

  RequestHandler& handler;
  const std::shared_ptr<Mailbox> mailbox;
  Timers& timers;
  const CallLimits limits;
  Pacer pacer;
  RenewalRounds renewal_rounds{timers};
  const std::shared_ptr<MemoryBudget> budget =
      std::make_shared<MemoryBudget>(limits.memory_bytes_max);
  Admission admission;
  // The connection that is opening a call.
  std::shared_ptr<Client> client = std::make_shared<Client>(budget);
  // The user named by the client certificate of the connection that is opening a call; "" if none.
  std::string certificate_name;
  FrontCounts counts;
  MethodCounts unknown_methods;
  Hooks hooks;  // set before the first call, so any thread may read it

  // The token and certificate name of the client that is opening a call; null if it has neither.
  std::unique_ptr<const api::Credentials> credentials_of(const Fields& head) const;

  // Adds a new call, which removes itself when it ends. A refused call is not added.
  api::Reply<void> enter(OpenCall& call);

  // Refuses new calls from now on, and ends all streams.
  void end_all();
  // Ends all calls that are left.
  void give_up_all();
  // Ends calls whose deadline passed more than a second ago. While the member is cut off
  // (RequestHandler::is_cut_off), also ends the streams whose clients asked for a leader. Call it
  // twice a second.
  //
  // The server does not end a call exactly at its deadline, because the client does that itself: if
  // the server answered first, clients would send a write again (api/errors.h). So the deadline
  // only ends calls of clients that have vanished.
  void sweep();

  bool empty() const { return open_.empty(); }
  std::uint64_t received() const { return received_; }  // calls since the start

 private:
  template <class Condition>
  void give_up_if(api::Refusal reason, Condition condition);

  boost::intrusive::list<OpenCall, boost::intrusive::constant_time_size<false>> open_;
  bool is_ending_ = false;
  std::uint64_t received_ = 0;
};

}  // namespace conclave::front
