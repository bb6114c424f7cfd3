#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/random.h"
#include "conclave/election/failover/candidate/candidate_machine.h"
#include "conclave/election/failover/failsafe/link.h"
#include "conclave/machine/driver.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/claim.h"

namespace conclave::election {

// What a candidate tells its user, in the executor's tasks. None may block.
struct CandidateListener {
  // `turn` is set with Order::Kind::lead.
  std::function<void(const Order&, const std::shared_ptr<session::Claim>& turn)> order{};
  std::function<void(const Finished&)> finished{};  // the last call
  // The rest is optional. `waiting` tells that another candidate is ahead of `key`.
  std::function<void(const std::string& key)> waiting = [](const std::string&) {};
  std::function<void(const Error&)> trouble = [](const Error&) {};
  std::function<void(std::uint64_t serial)> read_position = [](std::uint64_t) {};
  std::function<void(const std::string& text)> remark = [](const std::string&) {};
  std::function<void(Instant until)> vouched = [](Instant) {};  // see Vouch
};

// Runs a CandidateMachine with its sessions and turns. No call blocks.
//
// Threads: the executor's tasks, except for post(). Lifetime: it keeps itself alive from start()
// until it has finished, so call quit() and answer each Order::Kind::lead with Report::demoted.
class CandidateCore final : public machine::Driver<CandidateCore>, public session::SessionMember {
 public:
  // Opens one session after the other. `seed` must never be the same for two candidates. A `link`
  // turns the failsafe mode on, which needs CandidateConfig::remembers.
  CandidateCore(Store& store, CandidateConfig config, session::SessionConfig sessions,
                std::uint64_t seed, std::unique_ptr<FailsafeLink> link = nullptr);
  // Ends with that session.
  CandidateCore(std::shared_ptr<session::SessionCore> session, CandidateConfig config);

  // Makes `call` in a task of the executor.
  void post(std::function<void(CandidateCore&)> call);
  void start(CandidateListener listener);
  void set_healthy(bool healthy);
  // `serial`: see ReadPosition.
  void set_rank(Rank rank, std::uint64_t serial = 0, Provenance provenance = {});
  void set_notes(ServiceNotes notes);
  // A report on following names the fence of its order, because it may cross a newer order. Without
  // a fence it is about the latest order.
  void on_report(Report report, Fence followed = {});
  void quit();
  // quit(), for a service that has stopped already.
  void resign();

 private:
  friend Driver;
  CandidateMachine& machine() { return machine_; }
  session::Moment present() const;
  void before_answer();

  void report(OpenSession);
  void report(const CloseSession& close);
  void report(Enter enter);
  void report(Leave);
  void report(const Order& order);
  void report(ReadPosition read) { listener_.read_position(read.serial); }
  void report(const Remark& remark) { listener_.remark(remark.text); }
  void report(const Trouble& trouble) { listener_.trouble(trouble.error); }
  void report(const Datagram& datagram) { link_->send(datagram); }
  void report(Vouch vouch);
  void report(const Finished& finished);

  void on_opened(const Result<void>& opened);
  void on_session_lost(const Error& reason) override;
  void drop_session(const Error& reason);
  void on_turn(const Result<void>& granted);
  // Makes a callback that calls `then(core, arguments…)` in a task of its own and runs the machine,
  // unless the candidate has gone on to another session or turn by then.
  template <class Then>
  auto later(const std::uint64_t& serial, Then then);

  // Of an election whose keys this candidate may leave behind as useless; otherwise empty.
  std::string name_to_tidy_;
  CandidateMachine machine_;
  CandidateListener listener_;
  std::optional<session::SessionConfig> sessions_;  // nullopt: it opens none
  Random random_;
  std::unique_ptr<FailsafeLink> link_;  // null: no failsafe mode
  std::shared_ptr<session::SessionCore> session_;
  std::uint64_t session_serial_ = 0;
  std::shared_ptr<session::Claim> turn_;
  std::unique_ptr<std::stop_callback<std::function<void()>>> on_turn_lost_;
  std::uint64_t turn_serial_ = 0;
  bool waits_ = false;  // the turn has not told its outcome yet
  bool leaving_ = false;
};

}  // namespace conclave::election
