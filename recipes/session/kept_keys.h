#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/session/handler.h"
#include "conclave/session/session_core.h"
#include "conclave/session/write_order.h"
#include "conclave/store/lasting_refusal.h"

namespace conclave::session {

// Writes the keys of Session::keep(), and writes them again on each new session. Call the methods
// only in the executor's tasks. Keep the object in a shared_ptr.
class KeptKeys : public std::enable_shared_from_this<KeptKeys> {
 public:
  KeptKeys(std::shared_ptr<SessionCore> session, bool is_lasting)
      : session_(std::move(session)), is_lasting_(is_lasting) {}

  // If `value` is nullopt, deletes the key. While the store is unreachable, `done` is not called,
  // and the caller waits until `deadline`.
  void set(const std::string& key, std::optional<std::string> value, Instant deadline,
           Handler<void> done);
  void move_to(std::shared_ptr<SessionCore> session);

 private:
  // The latest requested state of a key. It replaces the previous Wish, whose retries then end.
  struct Wish {
    std::string key;
    std::optional<std::string> value;
    std::optional<std::string> stored;  // the last value that the store has accepted
    Instant deadline;
    Handler<void> done;  // empty once it has been called
  };

  void write(const std::shared_ptr<Wish>& wish, LeaseId lease);
  void on_answer(const std::shared_ptr<Wish>& wish, LeaseId lease, const Txn& sent,
                 const Result<TxnResult>& response);
  bool goes_on(const std::shared_ptr<Wish>& wish, LeaseId lease);
  void settle(Wish& wish, Result<void> result);

  std::shared_ptr<SessionCore> session_;
  const bool is_lasting_;
  std::map<std::string, std::shared_ptr<Wish>> wishes_;
  WriteOrder order_;
  EntryGate gate_;  // not the session's gate, or locks would wait behind thousands of keys
  LastingRefusal refusal_;
};

}  // namespace conclave::session
