#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::front {

// The part of an answer's body that is not sent yet. Bytes that many answers share are not copied
// until they are sent.
class OutgoingBody {
 public:
  // Appends `own`, and then `shared`, which may be null.
  void add(std::string own, std::shared_ptr<const std::string> shared = nullptr) {
    const std::size_t bytes = own.size() + (shared ? shared->size() : 0);
    if (bytes == 0) return;
    size_ += bytes;
    pieces_.push_back({std::move(own), std::move(shared)});
    held_bytes_ += weigh(pieces_.back());
  }

  std::size_t size() const { return size_; }
  // The memory of the pieces. Shared bytes are divided among those who held them at add() or at the
  // last recount().
  std::size_t held_bytes() const { return held_bytes_; }
  void recount() {
    held_bytes_ = 0;
    for (std::size_t i = first_; i < pieces_.size(); ++i) held_bytes_ += weigh(pieces_[i]);
  }

  // Moves the next `bytes` to the end of `out`. There must be at least as many.
  void take(std::size_t bytes, std::string& out) {
    size_ -= bytes;
    while (bytes > 0) {
      Piece& piece = pieces_[first_];
      const std::size_t own = piece.own.size();
      const std::string_view rest = taken_ < own
                                        ? std::string_view(piece.own).substr(taken_)
                                        : std::string_view(*piece.shared).substr(taken_ - own);
      const std::size_t part = std::min(bytes, rest.size());
      out.append(rest.substr(0, part));
      taken_ += part;
      bytes -= part;
      if (taken_ == own + (piece.shared != nullptr ? piece.shared->size() : 0)) next_piece();
    }
  }

  // Moves the next piece out. There must be one, and it must be whole and have no shared bytes.
  std::string take_piece() {
    std::string bytes = std::move(pieces_[first_].own);
    size_ -= bytes.size();
    next_piece();
    return bytes;
  }

 private:
  struct Piece {
    std::string own;
    std::shared_ptr<const std::string> shared;
    std::size_t weight = 0;
  };

  static std::size_t weigh(Piece& piece) {
    piece.weight = sizeof(Piece) + piece.own.size();
    if (piece.shared != nullptr) {
      piece.weight += piece.shared->size() / static_cast<std::size_t>(piece.shared.use_count());
    }
    return piece.weight;
  }

  static constexpr std::size_t kSentPiecesMax = 1024;

  void next_piece() {
    held_bytes_ -= pieces_[first_].weight;
    std::exchange(pieces_[first_], {});  // an assignment would keep the string's memory
    taken_ = 0;
    ++first_;
    // Removes the sent pieces now and then, also if a stream always has something left to send.
    if (first_ < pieces_.size() && first_ < kSentPiecesMax) return;
    pieces_.erase(pieces_.begin(), pieces_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }

  std::vector<Piece> pieces_;
  std::size_t first_ = 0;  // the pieces before it are sent
  std::size_t taken_ = 0;  // of the first one
  std::size_t size_ = 0;
  std::size_t held_bytes_ = 0;
};

}  // namespace conclave::front
