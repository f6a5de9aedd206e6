#pragma once

#include <cstddef>
#include <cstdint>

namespace cloakroom {

/// The memory of tables, as the limit counts it: blocks in use, index and wheel. The free places of
/// slab pages are left out. They are fragmentation, which compacting gives back.
struct MemoryUse {
  size_t used = 0;
  size_t freeing = 0;  // the part of `used` that is being freed in slices
};

/// The memory limit of a shard, and how much is left until it.
///
/// All memory that the process has allocated counts against the limit, with two exceptions. The
/// free places of slab pages do not count. Nor does memory that is being freed, because evicting
/// entries for it would evict too many. What counts has two parts. The tables count exactly at
/// every moment. For all else (buffers of clients, dictionaries, the log) the process reports a
/// figure from time to time.
///
/// Far from the limit, a command costs one subtraction: Fits takes a generous estimate of what a
/// batch needs off the headroom. The tables must be measured only when the headroom is used up.
class MemoryBudget {
 public:
  /// 0: no limit. Call Measured before the next Fits.
  void set_limit(uint64_t bytes) {
    limit_ = bytes;
    headroom_ = 0;
  }
  [[nodiscard]] uint64_t limit() const { return limit_; }
  [[nodiscard]] bool limited() const { return limit_ != 0; }

  /// Sets how much memory the process has allocated for everything but tables.
  void set_outside(size_t bytes) {
    headroom_ -= static_cast<int64_t>(bytes) - static_cast<int64_t>(outside_);
    outside_ = bytes;
  }
  [[nodiscard]] size_t outside() const { return outside_; }

  /// Sets what the tables hold.
  void Measured(const MemoryUse& use) {
    use_ = use;
    constexpr uint64_t kFar = uint64_t{1} << 62;  // no limit, or one that nothing can reach
    headroom_ = static_cast<int64_t>(limit_ == 0 || limit_ > kFar ? kFar : limit_) -
                static_cast<int64_t>(Counted() + promised_);
  }

  /// From the next measurement on, keeps `bytes` free for a large command that waits for memory.
  /// Otherwise smaller commands would take the memory as fast as it is freed.
  void set_promised(size_t bytes) { promised_ = bytes; }
  [[nodiscard]] size_t promised() const { return promised_; }
  /// Memory as of the last measurement. Counted() leaves out what is being freed.
  [[nodiscard]] size_t Used() const { return use_.used + outside_; }
  [[nodiscard]] size_t Counted() const { return Used() - use_.freeing; }
  [[nodiscard]] bool IsOver() const { return headroom_ < 0; }
  /// Whether `bytes` more than at the last measurement stay within the limit.
  [[nodiscard]] bool HasRoomFor(size_t bytes) const {
    return headroom_ >= 0 && bytes <= static_cast<uint64_t>(headroom_);
  }

  /// How many bytes more than at the last measurement stay within the limit.
  [[nodiscard]] size_t headroom() const {
    return headroom_ < 0 ? 0 : static_cast<size_t>(headroom_);
  }

  /// Whether a batch whose ops have `batch_bytes` is sure to fit. If not, the caller must measure
  /// and compute what the batch needs.
  [[nodiscard]] bool Fits(size_t batch_bytes) {
    const auto guess = static_cast<int64_t>(batch_bytes * kGrowthMax + kGrowthFixed);
    if (guess > headroom_) return false;
    headroom_ -= guess;
    return true;
  }

 private:
  // The most bytes of memory that one byte of ops becomes. The worst case is a set member of one
  // byte. It takes two bytes of a record, and an entry with its place in a large collection's
  // index.
  static constexpr size_t kGrowthMax = 32;
  // For a packed collection that becomes a table, and a segment that splits.
  static constexpr size_t kGrowthFixed = 64 << 10;

  uint64_t limit_ = 0;
  size_t outside_ = 0;
  size_t promised_ = 0;
  MemoryUse use_;
  int64_t headroom_ = 0;
};

}  // namespace cloakroom
