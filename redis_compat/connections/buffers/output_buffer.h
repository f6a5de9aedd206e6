#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/buffers/replica_holds.h"
#include "store/base/allocation_size.h"
#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/env/network.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// A LIFO pool of empty strings with allocated capacity, so idle connections need no buffer.
class StringPool {
 public:
  [[nodiscard]] std::string Take();
  void Give(std::string text);
  /// Moves `text` into the pool's one wide string, if it has a larger one of at most `bytes_max`. A
  /// long pipeline's replies are then not copied each time that their buffer doubles. The pool
  /// keeps a wide string only while this is called between calls of DropUnused.
  void Widen(std::string& text, size_t bytes_max);
  /// Frees an eighth of the strings unused since the last call, to release memory after a burst.
  /// Called about ten times a second.
  void DropUnused();
  /// O(strings).
  [[nodiscard]] size_t bytes() const {
    size_t sum = wide_ ? wide_->capacity() : 0;
    for (const std::string& text : free_) sum += text.capacity();
    return sum;
  }

 private:
  static constexpr size_t kStringsMax = 256;
  static constexpr size_t kBytesMin = 1024;
  static constexpr size_t kBytesMax = size_t{64} << 10;

  std::vector<std::string> free_;  // the one used last is at the back
  size_t unused_ = 0;              // how many at the front were not taken since DropUnused
  std::optional<std::string> wide_;
  size_t wide_bytes_max_ = 0;  // 0: Widen was not called since DropUnused
};

/// A connection's unsent replies, in order. A reply that depends on a log record is held until the
/// record reaches its durability level. All later output is held with it.
class OutputBuffer {
 public:
  /// Whether a log record has reached a durability level.
  using Reached = FunctionRef<bool(AckLevel level, uint64_t sequence)>;

  /// The string to append replies to. The reference is valid until Flush.
  [[nodiscard]] std::string& Writer(StringPool& pool) {
    if (text_.capacity() <= kNoMemory) TakeMemory(pool);
    return text_;
  }

  /// Holds the output from `offset` until record `sequence` has reached `level`. `offset` is an
  /// earlier size().
  void HoldFrom(size_t offset, AckLevel level, uint64_t sequence) {
    if (!holds_.empty() && holds_.back().level == level && holds_.back().sequence >= sequence)
      return;  // that hold covers this output, too
    holds_.push_back({offset, level, sequence});
  }

  /// The memory that sending shared bytes takes at most.
  static constexpr size_t kSharedPieceBytes = 4096;
  /// Output that is not copied: `bytes`, which `owner` keeps alive, and then the literal `end`.
  struct Shared {
    std::shared_ptr<const void> owner{};
    std::string_view bytes{};
    std::string_view end{};
    size_t charged_bytes = kSharedPieceBytes;  // what it adds to allocated_bytes()
  };
  /// Earlier offsets become invalid. Precondition: !awaits_replicas().
  void AppendShared(Shared shared);

  /// Holds a reply, and the output after it, until CheckAcks releases it.
  void HoldForReplicas(ReplicaHold hold);
  [[nodiscard]] bool awaits_replicas() const { return replica_holds_ != nullptr; }
  /// See ReplicaHolds::CheckAcks. Requires awaits_replicas().
  bool CheckAcks(ReplicaHolds::Verdict verdict) { return replica_holds_->CheckAcks(verdict); }
  /// See ReplicaHolds::TakeUndelivered.
  void TakeUndelivered(std::vector<ReplicaHold>& into) {
    if (awaits_replicas()) replica_holds_->TakeUndelivered(into);
  }

  /// Passes output that is not held to the stream, unless that is busy. Returns the bytes passed.
  size_t Flush(Stream& stream, StringPool& pool, Reached reached);
  /// Sends `bytes` before the held output. Returns false, and sends nothing, if the stream is busy.
  [[nodiscard]] bool SendAhead(Stream& stream, std::string bytes);

  void Clear();

  [[nodiscard]] size_t size() const { return text_.size(); }
  /// The size of the chunks queued for a slow stream, which size() does not include.
  [[nodiscard]] size_t queued_bytes() const { return backlog_ == nullptr ? 0 : backlog_->bytes; }
  /// All memory of the output, including the buffer that the stream is writing.
  [[nodiscard]] size_t allocated_bytes() const {
    return AllocationSize(memory_bytes()) +
           (backlog_ == nullptr ? 0 : backlog_->allocated + backlog_->writing);
  }
  [[nodiscard]] bool empty() const { return text_.empty(); }
  [[nodiscard]] bool held() const {
    return !holds_.empty() || awaits_replicas() || (backlog_ != nullptr && backlog_->holds > 0);
  }
  /// The memory for replies that wait for replicas.
  [[nodiscard]] size_t hold_bytes() const {
    return awaits_replicas() ? replica_holds_->memory_bytes() : 0;
  }
  [[nodiscard]] size_t memory_bytes() const {
    return text_.capacity() > kNoMemory ? text_.capacity() : 0;
  }

 private:
  struct Hold {
    size_t offset;
    AckLevel level;
    uint64_t sequence;
  };
  static constexpr size_t kNoMemory = 15;  // capacity of a std::string without allocated memory

  void TakeMemory(StringPool& pool);
  [[nodiscard]] size_t Releasable(Reached reached);
  [[nodiscard]] size_t PutErrors(size_t ready);
  [[nodiscard]] std::string TakeFront(size_t bytes);
  void Write(Stream& stream, std::string bytes, size_t from);
  [[nodiscard]] size_t FlushQueue(Stream& stream, Reached reached);

  struct Chunk {
    std::string text{};
    Shared shared{.charged_bytes = 0};  // its unsent part, which follows the text
    std::vector<Hold> holds{};          // each holds the whole chunk
  };
  void Enqueue(Chunk chunk);
  [[nodiscard]] bool Send(Stream& stream, Chunk& chunk);

  // A slow reader's output is queued in chunks. A single string would be copied as it grows, and
  // freed only after all of it was sent.
  struct Backlog {
    std::list<Chunk> chunks;
    size_t holds = 0;
    size_t bytes = 0;
    size_t allocated = 0;
    size_t writing = 0;  // memory of the chunk that the stream is writing
  };
  [[nodiscard]] Backlog& EnsureBacklog();

  std::unique_ptr<Backlog> backlog_;  // nullptr: the stream has written everything
  std::string text_;
  std::vector<Hold> holds_;
  std::unique_ptr<ReplicaHolds> replica_holds_;  // nullptr: no reply waits for replicas
};

/// Checks the unsent output of one client against its limit.
class OutputWatch {
 public:
  /// Whether `pending_bytes` of unsent output exceed the limit at `now`: the hard limit, or the
  /// soft limit for longer than soft_seconds.
  [[nodiscard]] bool Exceeded(const OutputLimit& limit, size_t pending_bytes, TimeMs now);

 private:
  TimeMs soft_since_ms_ = 0;  // when the soft limit was first exceeded; 0: not exceeded
};

}  // namespace cloakroom
