#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace cloakroom {

/// Table memory that counts towards the limit: used blocks, the index and the expiry wheel. Free
/// space in slab pages is excluded, because compaction reclaims it.
struct MemoryUse {
  size_t used = 0;
  size_t freeing = 0;           // the part of `used` that is being freed incrementally
  size_t ordinary_history = 0;  // the part of `used` that gives way to all other data
  size_t keys = 0;              // the part of `used` for the numbered databases, without `freeing`
};

/// The limit within which memory is needed.
enum class MemoryLimit : uint8_t {
  kAll,            // maxmemory
  kAllForSession,  // the same for a session's write, which may also evict unused sessions
  kKeys,           // maxmemory-keys
};

/// Tracks a shard's memory limit and the remaining headroom.
///
/// All allocated memory counts, except free space in slab pages and memory that is already being
/// freed (counting it would cause needless evictions). Tables track their memory exactly. The
/// process reports everything else, such as client buffers, dictionaries and the log, periodically.
///
/// Far from the limit, a command costs one subtraction: Fits deducts a generous estimate from the
/// headroom. Tables need measuring only when the headroom runs out.
class MemoryBudget {
 public:
  /// 0: no limit. Call Measured before the next Fits.
  ///   is_planned  false if the limit only follows from the size of the machine
  void set_limit(uint64_t bytes, bool is_planned = true) {
    limit_ = bytes;
    is_planned_ = is_planned;
    headroom_ = 0;
  }
  [[nodiscard]] uint64_t limit() const { return limit_; }
  [[nodiscard]] bool limited() const { return limit_ != 0; }
  /// The limit if somebody has chosen it, so that other sizes may follow from it. Otherwise 0.
  [[nodiscard]] uint64_t planned_limit() const { return is_planned_ ? limit_ : 0; }

  /// Sets the memory allocated outside tables.
  void set_outside(size_t bytes) {
    headroom_ -= static_cast<int64_t>(bytes) - static_cast<int64_t>(outside_);
    outside_ = bytes;
  }
  [[nodiscard]] size_t outside() const { return outside_; }

  /// Recomputes the headroom from a new measurement of the tables.
  void Measured(const MemoryUse& use) {
    use_ = use;
    constexpr uint64_t kHuge = uint64_t{1} << 62;  // no limit, or one that nothing can reach
    headroom_ = static_cast<int64_t>(limit_ == 0 || limit_ > kHuge ? kHuge : limit_) -
                static_cast<int64_t>(Counted() + promised_);
  }

  /// Reserves `bytes`, from the next measurement on, for a large command that is waiting for
  /// memory. Otherwise smaller commands would consume the memory as fast as it is freed.
  void set_promised(size_t bytes) { promised_ = bytes; }
  [[nodiscard]] size_t promised() const { return promised_; }
  /// Memory as of the last measurement. Counted() leaves out what is being freed.
  [[nodiscard]] size_t Used() const { return use_.used + outside_; }
  [[nodiscard]] size_t Counted() const { return Used() - use_.freeing; }
  /// Counted() without ordinary history, which takes whatever memory is free.
  [[nodiscard]] size_t Needed() const {
    return Counted() - std::min(Counted(), use_.ordinary_history);
  }
  /// By how much Counted() exceeds the limit. Precondition: limited().
  [[nodiscard]] size_t Excess() const { return Counted() - std::min<size_t>(Counted(), limit_); }
  [[nodiscard]] bool IsOver() const { return headroom_ < 0; }
  /// Whether `bytes` fit in the headroom.
  [[nodiscard]] bool HasCapacityFor(size_t bytes) const {
    return headroom_ >= 0 && bytes <= static_cast<uint64_t>(headroom_);
  }

  /// The bytes that can still be allocated within the limit, if ordinary history gives way.
  [[nodiscard]] size_t Available() const {
    return static_cast<size_t>(
        std::max<int64_t>(headroom_ + static_cast<int64_t>(use_.ordinary_history), 0));
  }

  /// Returns true, and deducts an estimate from the headroom, if a batch of `batch_bytes` is
  /// certain to fit. Otherwise the caller must measure the tables and compute what the batch needs.
  [[nodiscard]] bool Fits(size_t batch_bytes) {
    const auto guess = static_cast<int64_t>(batch_bytes * kGrowthMax + kGrowthFixed);
    if (guess > headroom_) return false;
    headroom_ -= guess;
    return true;
  }

 private:
  // The maximum memory growth per byte of ops. The worst case is a one-byte set member, which takes
  // two bytes in a record but a whole entry and index place in a large collection.
  static constexpr size_t kGrowthMax = 32;
  // Covers converting a compact collection to a table, and a segment split.
  static constexpr size_t kGrowthFixed = 64 << 10;

  uint64_t limit_ = 0;
  bool is_planned_ = true;
  size_t outside_ = 0;
  size_t promised_ = 0;
  MemoryUse use_;
  int64_t headroom_ = 0;
};

/// A shard's budget for each MemoryLimit.
struct MemoryBudgets {
  MemoryBudget all;
  MemoryBudget keys;

  [[nodiscard]] MemoryBudget& Of(MemoryLimit limit) {
    return limit == MemoryLimit::kKeys ? keys : all;
  }
  [[nodiscard]] bool limited() const { return (all.limit() | keys.limit()) != 0; }
  /// How far the writes that drain a queue may take keys above their limit: a quarter of the memory
  /// that this limit leaves. It is generous, because a queue that keeps its finished jobs grows
  /// while it drains. No value if the limit for keys reserves nothing.
  [[nodiscard]] std::optional<uint64_t> KeyMargin() const {
    if (all.planned_limit() <= keys.limit()) return std::nullopt;
    return (all.limit() - keys.limit()) / 4;
  }
  void Measured(const MemoryUse& use) {
    all.Measured(use);
    keys.Measured({.used = use.keys});
  }
};

}  // namespace cloakroom
