#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::front {

// The part of a response's body that is not sent yet. Bytes that many responses share are not
// copied until they are sent.
class OutgoingBody {
 public:
  // Appends `own`, and then `shared`, which may be null.
  void add(std::string own, std::shared_ptr<const std::string> shared = nullptr) {
    const std::size_t bytes = own.size() + (shared ? shared->size() : 0);
    if (bytes == 0) return;
    size_ += bytes;
    chunks_.push_back({std::move(own), std::move(shared)});
    held_bytes_ += weigh(chunks_.back());
  }

  std::size_t size() const { return size_; }
  // The memory that the chunks use. Shared bytes are divided by their number of holders at add() or
  // at the last recount().
  std::size_t held_bytes() const { return held_bytes_; }
  void recount() {
    held_bytes_ = 0;
    for (std::size_t i = first_; i < chunks_.size(); ++i) held_bytes_ += weigh(chunks_[i]);
  }

  // Moves the next `bytes` to the end of `out`. There must be at least as many.
  void take(std::size_t bytes, std::string& out) {
    size_ -= bytes;
    while (bytes > 0) {
      Chunk& chunk = chunks_[first_];
      const std::size_t own = chunk.own.size();
      const std::string_view rest = taken_ < own
                                        ? std::string_view(chunk.own).substr(taken_)
                                        : std::string_view(*chunk.shared).substr(taken_ - own);
      const std::size_t part = std::min(bytes, rest.size());
      out.append(rest.substr(0, part));
      taken_ += part;
      bytes -= part;
      if (taken_ == own + (chunk.shared != nullptr ? chunk.shared->size() : 0)) next_chunk();
    }
  }

  // Moves the next chunk out. There must be one, and it must be whole and have no shared bytes.
  std::string take_chunk() {
    std::string bytes = std::move(chunks_[first_].own);
    size_ -= bytes.size();
    next_chunk();
    return bytes;
  }

 private:
  struct Chunk {
    std::string own;
    std::shared_ptr<const std::string> shared;
    std::size_t weight = 0;
  };

  static std::size_t weigh(Chunk& chunk) {
    chunk.weight = sizeof(Chunk) + chunk.own.size();
    if (chunk.shared != nullptr) {
      chunk.weight += chunk.shared->size() / static_cast<std::size_t>(chunk.shared.use_count());
    }
    return chunk.weight;
  }

  static constexpr std::size_t kSentChunksMax = 1024;

  void next_chunk() {
    held_bytes_ -= chunks_[first_].weight;
    std::exchange(chunks_[first_], {});  // an assignment would keep the string's memory
    taken_ = 0;
    ++first_;
    // Removes the sent chunks now and then, also if a stream always has something left to send.
    if (first_ < chunks_.size() && first_ < kSentChunksMax) return;
    chunks_.erase(chunks_.begin(), chunks_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }

  std::vector<Chunk> chunks_;
  std::size_t first_ = 0;  // the chunks before it are sent
  std::size_t taken_ = 0;  // the bytes already taken from chunks_[first_]
  std::size_t size_ = 0;
  std::size_t held_bytes_ = 0;
};

}  // namespace conclave::front
