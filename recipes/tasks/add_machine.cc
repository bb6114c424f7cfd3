// Adds tasks in batches: one transaction reads which ids are new, and a second writes those tasks.
//
// If a response is lost, the tasks' keys cannot show whether the write was applied, because a
// worker may have finished the tasks since. So each write also appends a random nonce to a
// "receipt" key, where we can look it up. The write requires the receipt to be unchanged, so at
// most one try succeeds. There are 256 receipt keys, so producers rarely conflict.

#include "conclave/tasks/add_machine.h"

#include <algorithm>
#include <map>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/terminal_text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/session/key_part.h"
#include "conclave/store/expected_refusal.h"

namespace conclave::tasks {
namespace {

using session::hex16;

// A task has 3 keys, so 32 tasks fit in the 100 keys that `conclave mirror` copies at once. The
// limit in bytes keeps a batch below the store's limit of 1.5 MiB per request.
constexpr std::int64_t kLargestBatch = 32;
constexpr std::size_t kBatchBytes = std::size_t{512} * 1024;
constexpr std::size_t kNonceSize = 16;
constexpr std::int64_t kNoncesPerReceipt = 32;

enum BatchRead : std::uint8_t { kTail, kReceipt, kCount, kFirstTask };

bool has_nonce(std::string_view receipt, std::string_view nonce) {
  for (std::size_t at = 0; at < receipt.size(); at += kNonceSize) {
    if (receipt.substr(at, kNonceSize) == nonce) return true;
  }
  return false;
}

std::string last_nonces(const std::string& nonces) {
  return nonces.substr(nonces.size() - std::min(nonces.size(), kNonceSize * kNoncesPerReceipt));
}

}  // namespace

Result<void> check_task(const NewTask& task) {
  if (Result<void> valid = session::check_part("the id", task.id); !valid) return valid;
  // Reject invalid UTF-8, because JSON output and the Python client would alter the id.
  if (!is_utf8(task.id)) return Error{Errc::invalid_argument, "the id is not UTF-8"};
  if (task.payload.size() <= Task::kPayloadMax) return {};
  return Error{Errc::invalid_argument, formatted("the payload has {} bytes, and the limit is {}",
                                                 task.payload.size(), Task::kPayloadMax)};
}

Result<void> check_tasks(const std::vector<NewTask>& tasks) {
  for (std::size_t i = 0; i < tasks.size(); ++i) {
    if (const Result<void> valid = check_task(tasks[i]); !valid) {
      return Error{Errc::invalid_argument,
                   formatted("task {}, {}: {}; nothing was added", i + 1,
                             quoted_excerpt(tasks[i].id), valid.error().message)};
    }
  }
  return {};
}

AddMachine::AddMachine(const std::string& name, std::vector<NewTask> tasks, AddOptions options,
                       Instant now, std::uint64_t seed)
    : TxnLoop(options.timeout.deadline_from(now)),
      keys_(name),
      tasks_(std::move(tasks)),
      options_(std::move(options)),
      random_(seed),
      report_{.outcomes = std::vector(tasks_.size(), AddOutcome::not_added)} {}

Txn AddMachine::next(machine::Clocks) {
  std::optional<Txn> write = std::exchange(planned_, std::nullopt);
  awaits_write_ = write.has_value();
  return write ? *std::move(write) : read_batch();
}

Txn AddMachine::read_batch() {
  if (writes_.empty()) receipt_key_ = keys_.receipt(static_cast<std::uint8_t>(random_.next()));
  Txn txn{.success = {Get{.key = keys_.tail()}, Get{.key = receipt_key_},
                      counts_tasks_ ? count_prefix(keys_.task()) : Get{.key = keys_.task()}}};
  std::size_t bytes = 0;
  for (batch_size_ = 0; first_ + batch_size_ < tasks_.size(); ++batch_size_) {
    if (batch_size_ == kLargestBatch || bytes >= kBatchBytes) break;
    if (txn.success.size() >= kFirstTask + 3 * kLargestBatch) break;  // skip_done needs 4 per task
    const NewTask& task = tasks_[first_ + batch_size_];
    bytes += task.payload.size();
    txn.success.emplace_back(Get{.key = keys_.task(task.id)});
    txn.success.emplace_back(Get{.key = keys_.payload(task.id)});
    if (!options_.skip_done) continue;
    for (const int folder : {0, 1}) txn.success.emplace_back(Get{keys_.done(folder, task.id)});
  }
  batch_start_.add_reads(keys_, txn.success);
  return txn;
}

void AddMachine::on_answer(machine::Clocks clocks, const TxnResult& response) {
  if (awaits_write_) {
    if (response.succeeded) return finish_batch(clocks.now, std::vector(writes_.back().outcomes));
    return writes_.pop_back();
  }
  if (!settle_doubts(clocks.now, key_at(response, kReceipt))) return;
  if (refusal_) return fail(*refusal_);
  if (batch_start_.read(keys_, response, key_at(response, kTail))) plan_write(clocks.now, response);
}

// Checks whether an unanswered write was applied. Returns true if the batch must still be written.
bool AddMachine::settle_doubts(Instant now, const KeyValue& receipt) {
  for (const Write& write : writes_) {
    if (!has_nonce(receipt.value, write.nonce)) continue;
    finish_batch(now, std::vector(write.outcomes));
    return false;
  }
  const KeyValue compared = std::exchange(receipt_, receipt);
  if (receipt.mod_revision == compared.mod_revision) return true;
  const std::int64_t newer_nonces = receipt.version - compared.version;
  if (is_in_doubt_ && (newer_nonces < 1 || newer_nonces > kNoncesPerReceipt)) {
    fail({Errc::unknown_outcome, "the queue no longer has its receipt"});
    return false;
  }
  writes_.clear();
  is_in_doubt_ = false;
  return true;
}

void AddMachine::plan_write(Instant now, const TxnResult& response) {
  // Counting tasks is slow, so use the count that is cached in state/tail. To be safe, assume that
  // each write after that count has added kLargestBatch tasks.
  const KeyValue& tail = key_at(response, kTail);
  session::Fields counted = session::Fields::of(tail.value);
  if (counts_tasks_) {
    counted.set("tasks", read_at(response, kCount).count);
    counted.set("version", tail.version);
  }
  std::int64_t room = std::max<std::int64_t>(options_.max_backlog, 0) -
                      counted.bounded_number("tasks") -
                      (tail.version - counted.bounded_number("version")) * kLargestBatch;
  // Count again if this store is a copy. `conclave mirror` copies values, but not key versions.
  const bool is_copy = tail.version < counted.bounded_number("version");
  if (!std::exchange(counts_tasks_, false) && (room < kLargestBatch || is_copy)) {
    counts_tasks_ = true;
    return;
  }

  const std::string number = hex16(static_cast<std::uint64_t>(tail.version));
  Write write{.nonce = hex16(random_.next())};
  Txn txn;
  std::map<std::string_view, const std::string*> added;  // the payloads, by id
  for (std::size_t i = 0; i < batch_size_; ++i) {
    const NewTask& task = tasks_[first_ + i];
    const std::size_t at = kFirstTask + i * (options_.skip_done ? 4 : 2);
    const auto has = [&](std::size_t index) { return key_at(response, index).version != 0; };
    if (has(at) || added.contains(task.id)) {
      const std::string& queued = has(at) ? key_at(response, at + 1).value : *added.at(task.id);
      const bool is_same = queued == task.payload;
      write.outcomes.push_back(is_same ? AddOutcome::already_queued : AddOutcome::conflict);
    } else if (options_.skip_done && (has(at + 2) || has(at + 3))) {
      write.outcomes.push_back(AddOutcome::recently_done);
    } else if (room > 0) {
      --room;
      added.emplace(task.id, &task.payload);
      write.outcomes.push_back(AddOutcome::added);
      add_task(txn, task, number + "-" + write.nonce + "-" + hex16(i).substr(kNonceSize - 2));
    } else {
      break;
    }
  }
  // If an unanswered write may still arrive, write even if there is no task to add. Our write
  // changes the receipt key, which makes the delayed write fail its compare.
  if (added.empty() && !is_in_doubt_) {
    if (!write.outcomes.empty()) return finish_batch(now, write.outcomes);
    return fail(
        {Errc::resource_exhausted, formatted("the queue {} has reached its limit of {} tasks",
                                             keys_.name(), options_.max_backlog)});
  }

  // Other producers may add tasks before this write. Fail only if that could exceed max_backlog.
  txn.compares.push_back(
      {.key = keys_.tail(),
       .relation = Compare::Relation::less,
       .number = tail.version + 1 + std::max<std::int64_t>(room, 0) / kLargestBatch});
  // The version of state/tail orders the tasks, so fail if a restore has lowered that version.
  txn.compares.push_back(
      {.key = keys_.tail(), .relation = Compare::Relation::greater, .number = tail.version - 1});
  txn.compares.push_back(modified_at(receipt_key_, receipt_.mod_revision));
  txn.success.emplace_back(Put{receipt_key_, last_nonces(receipt_.value + write.nonce)});
  counted.set(BatchStart::kLastNumber, tail.version);
  txn.success.emplace_back(Put{keys_.tail(), counted.encode()});
  txn.success.emplace_back(lower_head(keys_, number));
  if (counts_added_) txn.success.emplace_back(count_added(keys_, std::ssize(added)));
  if (const std::optional<Put>& mark = batch_start_.mark()) txn.success.emplace_back(*mark);
  planned_ = std::move(txn);
  writes_.push_back(std::move(write));
}

void AddMachine::add_task(Txn& txn, const NewTask& task, const std::string& order) const {
  txn.compares.push_back(absent(keys_.task(task.id)));
  if (options_.skip_done) {
    for (const int folder : {0, 1}) txn.compares.push_back(absent(keys_.done(folder, task.id)));
  }
  append(txn.success, move_to(keys_, {.id = task.id, .order = order}, keys_.waiting(order)));
  if (!task.payload.empty()) txn.success.emplace_back(Put{keys_.payload(task.id), task.payload});
}

void AddMachine::finish_batch(Instant now, const std::vector<AddOutcome>& outcomes) {
  for (const AddOutcome outcome : outcomes) report_.outcomes[first_++] = outcome;
  if (!writes_.empty()) batch_start_.end();
  writes_.clear();
  refusal_.reset();
  is_in_doubt_ = false;
  deadline_ = options_.timeout.deadline_from(now);
  if (first_ < tasks_.size()) return;
  std::vector<std::string> ids;
  for (std::size_t i = 0; i < tasks_.size(); ++i) {
    if (report_.outcomes[i] == AddOutcome::conflict) ids.push_back(quoted_excerpt(tasks_[i].id));
  }
  const std::string advice = "; use another id, or remove the queued task first";
  if (!ids.empty())
    report_.error = {Errc::mismatch,
                     "already queued with another payload: " + joined(ids, ", ") + advice};
  end(std::move(report_));
}

// A write may be applied despite a "store full" error, so continue and check the receipt key.
bool AddMachine::goes_on_when_full(const Error& refusal) {
  refusal_ = refusal;
  return true;
}

// The transaction exceeded --max-txn-ops. Retry without the keys that only serve to show progress.
bool AddMachine::goes_on_with_less() {
  batch_start_.end();
  if (counts_added_) expect_refusal();
  return std::exchange(counts_added_, false);
}

Result<AddReport> AddMachine::result_of(Error error) {
  if (error.code == Errc::unknown_outcome) {
    std::fill_n(report_.outcomes.begin() + static_cast<std::ptrdiff_t>(first_), batch_size_,
                AddOutcome::unknown);
  }
  error.message +=
      formatted("; {} of {} tasks were added", report_.count(AddOutcome::added), tasks_.size());
  report_.error = std::move(error);
  return std::move(report_);
}

}  // namespace conclave::tasks
