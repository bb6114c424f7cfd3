#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace conclave::test {

// The time from an operation's call to its return. Without a return time, the outcome is unknown,
// and the effect may still come.
struct Interval {
  std::int64_t call_time_ns = 0;
  std::optional<std::int64_t> return_time_ns;
};

std::string text_of(const Interval& interval);  // in microseconds

// The operations that have taken effect, by their places in Timeline::returned(). Places fill up
// roughly from 0, so memory is needed only between the first absent one and the last present one.
class OperationSet {
 public:
  void insert(std::size_t number);
  bool contains(std::size_t number) const;
  std::size_t size() const { return size_; }
  std::size_t first_absent() const;
  std::size_t hash() const;
  bool operator==(const OperationSet&) const = default;

 private:
  std::size_t full_words_ = 0;        // number of full words before words_
  std::vector<std::uint64_t> words_;  // the first is not full, the last not empty
  std::size_t size_ = 0;
};

// Tells which operations can take effect next according to real time. Immutable.
//
// Operation a comes before b if a returned before b was called. Equal times do not order them.
class Timeline {
 public:
  explicit Timeline(std::vector<Interval> intervals);

  // The operations' numbers, in the order of calls.
  const std::vector<std::size_t>& returned() const { return returned_; }
  const std::vector<std::size_t>& unknown() const { return unknown_; }
  // The index of a returned operation in returned(). OperationSets hold these indices.
  std::size_t place(std::size_t operation) const { return places_[operation]; }

  struct Next {
    std::vector<std::size_t> returned;  // the returned operations that can be next, in the order of
                                        // their returns
    std::int64_t horizon_ns = 0;        // an unknown operation can be next if it was called no
                                        // later than this
  };
  // The operations that can be next after those in `done`.
  Next next(const OperationSet& done) const;

 private:
  std::vector<Interval> intervals_;
  std::vector<std::size_t> returned_;
  std::vector<std::size_t> unknown_;
  std::vector<std::size_t> places_;
};

}  // namespace conclave::test
