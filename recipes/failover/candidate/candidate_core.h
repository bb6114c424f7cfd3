#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/random.h"
#include "conclave/failover/candidate/candidate_machine.h"
#include "conclave/failover/failsafe/link.h"
#include "conclave/machine/driver.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/claim.h"

namespace conclave::election {

// The callbacks of a CandidateCore. They run on the executor, and must not block.
struct CandidateListener {
  // `turn` is the claim on the leadership. It is set only with Order::Kind::lead.
  std::function<void(const Order&, const std::shared_ptr<session::Claim>& turn)> order{};
  std::function<void(const Finished&)> finished{};  // no callback follows this one
  // The remaining callbacks are optional. `waiting` reports that another candidate is ahead.
  std::function<void(const std::string& key)> waiting = [](const std::string&) {};
  std::function<void(const Error&)> trouble = [](const Error&) {};
  std::function<void(std::uint64_t serial)> read_position = [](std::uint64_t) {};
  std::function<void(const std::string& text)> remark = [](const std::string&) {};
  std::function<void(Instant until)> deadline_extended = [](Instant) {};
};

// Runs a CandidateMachine against a store, and owns its sessions and queue keys. No call blocks.
//
// Threads: call every method except post() on the executor. Lifetime: the core keeps itself alive
// from start() until it finishes, so call quit() and answer each order to lead with `demoted`.
class CandidateCore final : public machine::Driver<CandidateCore>, public session::SessionMember {
 public:
  // This candidate opens a new session whenever it loses one. No two candidates may share a `seed`.
  // Passing a `link` turns on failsafe mode, which needs CandidateConfig::is_remembered.
  CandidateCore(Store& store, CandidateConfig config, session::SessionConfig sessions,
                std::uint64_t seed, std::unique_ptr<FailsafeLink> link = nullptr);
  // Uses the caller's session, and ignores `config.lifetime`. The candidate ends when that session
  // ends, or after one term.
  CandidateCore(std::shared_ptr<session::SessionCore> session, CandidateConfig config);

  void post(std::function<void(CandidateCore&)> call);
  void start(CandidateListener listener);
  void set_healthy(bool healthy) { input(&CandidateMachine::set_healthy, healthy); }
  // `serial` is the number of the last ReadPosition that the service got before it began its query.
  void set_rank(Rank rank, std::uint64_t serial = 0, const Provenance& provenance = {}) {
    input(&CandidateMachine::set_rank, rank, serial, provenance);
  }
  void set_notes(const ServiceNotes& notes) { input(&CandidateMachine::set_notes, notes); }
  // In a report about following a leader, `followed` is that leader's fence. It identifies late
  // reports about an earlier leader. An empty fence stands for the latest leader.
  void on_report(Report report, Fence followed = {}) {
    input(&CandidateMachine::on_report, report, followed);
  }
  void quit() { input(&CandidateMachine::quit); }
  // Like quit(), but for a service that has already stopped leading.
  void resign();
  // The election as the candidate has last read it. Null while it is being read.
  const Snapshot* snapshot() const { return machine_.snapshot(); }
  Serving serving() const { return machine_.serving(present()); }
  bool is_status_stored() const { return machine_.is_status_stored(); }

 private:
  friend Driver;
  CandidateMachine& machine() { return machine_; }
  session::Moment present() const;
  void before_answer() {
    if (session_) session_->check_cluster();
  }
  template <class Method, class... Arguments>
  void input(Method method, const Arguments&... arguments) {
    (machine_.*method)(present(), arguments...);
    run();
  }

  void report(OpenSession);
  void report(const CloseSession& close);
  void report(Enter enter);
  void report(Leave);
  void report(const Order& order) {
    listener_.order(order, order.kind == Order::Kind::lead ? turn_ : nullptr);
  }
  void report(ReadPosition read) { listener_.read_position(read.serial); }
  void report(const Remark& remark) { listener_.remark(remark.text); }
  void report(const Trouble& trouble) { listener_.trouble(trouble.error); }
  void report(const Datagram& datagram) { link_->send(datagram); }
  void report(ExtendDeadline deadline);
  void report(const Finished& finished);

  void on_opened(const Result<void>& opened);
  void on_session_lost(const Error& reason) override;
  void list_keys(session::KeySet& keys) const override { keys.insert(machine_.arriving_key()); }
  void drop_session(const Error& reason);
  void on_turn(const Result<void>& granted);
  // Returns a callback that posts `then(core, arguments…)` to the executor, followed by run(). The
  // call is dropped if `serial` has changed, because the session or queue key has been replaced.
  template <class Then>
  auto later(const std::uint64_t& serial, Then then);

  // The election's name, if its stored keys should be left to expire after this candidate ends.
  std::string name_to_expire_;
  CandidateMachine machine_;
  CandidateListener listener_;
  std::optional<session::SessionConfig> sessions_;  // the settings for new sessions, if we open any
  Random random_;
  std::unique_ptr<FailsafeLink> link_;
  std::shared_ptr<session::SessionCore> session_;
  std::uint64_t session_serial_ = 0;
  std::shared_ptr<session::Claim> turn_;
  std::unique_ptr<std::stop_callback<std::function<void()>>> on_turn_lost_;
  std::uint64_t turn_serial_ = 0;
  bool waits_ = false;  // `turn_` has neither been granted nor failed yet
  bool leaving_ = false;
};

}  // namespace conclave::election
