#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <utility>

namespace cloakroom {

/// A byte queue stored in pieces. Growing a single string would copy megabytes in one iteration.
class BytePieces {
 public:
  static constexpr size_t kPieceBytes = size_t{256} << 10;

  /// The piece to which the next bytes are appended. It is valid until the next call.
  [[nodiscard]] std::string& Tail() {
    if (tail_.size() >= kPieceBytes) CloseTail();
    return tail_;
  }
  /// Appends `bytes`, and copies them only if they are few.
  void Append(std::string bytes) {
    if (bytes.size() < kCopiedBytesMax) return static_cast<void>(Tail() += bytes);
    CloseTail();
    closed_bytes_ += bytes.size();
    closed_.push_back(std::move(bytes));
  }
  /// Moves all of `other` to the end. O(its pieces).
  void Append(BytePieces& other) {
    if (!other.closed_.empty()) CloseTail();
    for (std::string& piece : other.closed_) closed_.push_back(std::move(piece));
    other.closed_.clear();
    closed_bytes_ += std::exchange(other.closed_bytes_, 0);
    Tail() += std::exchange(other.tail_, {});
  }
  /// Removes and returns the first piece. Empty if the queue is empty.
  [[nodiscard]] std::string Take() {
    if (closed_.empty()) return std::exchange(tail_, {});
    std::string piece = std::move(closed_.front());
    closed_.pop_front();
    closed_bytes_ -= piece.size();
    return piece;
  }
  [[nodiscard]] size_t size() const { return closed_bytes_ + tail_.size(); }

 private:
  static constexpr size_t kCopiedBytesMax = 4 << 10;

  void CloseTail() {
    if (tail_.empty()) return;
    tail_.shrink_to_fit();  // so that size() reflects memory use
    closed_bytes_ += tail_.size();
    closed_.push_back(std::exchange(tail_, {}));
  }

  std::deque<std::string> closed_;  // none is empty
  size_t closed_bytes_ = 0;
  std::string tail_;
};

}  // namespace cloakroom
