#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/base/slot_set.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Deletes the data of slots that the shard does not own: exported slots, and the remains of failed
/// imports. Runs only on a primary, and logs ordinary records. Revocation marks stay until they
/// expire, because they refuse logins under ids of any slot.
class SlotSweeper {
 public:
  explicit SlotSweeper(Shard& shard) : shard_(shard) {}

  /// Queues `slots` for sweeping.
  void Add(const SlotSet& slots) {
    due_ |= slots;
    is_busy_ = is_busy_ || due_.any();
  }
  /// Excludes `slots` from sweeping, because the shard owns or is importing them.
  void Spare(const SlotSet& slots) {
    due_ &= ~slots;
    passing_ &= ~slots;
  }
  /// Whether `slots` need no further sweeping.
  [[nodiscard]] bool IsClean(const SlotSet& slots) const {
    return !is_busy_ || ((due_ | passing_) & slots).none();
  }

  /// Removes some entries. Returns whether there is more to do.
  bool Step();
  [[nodiscard]] bool is_busy() const { return is_busy_; }
  /// Whether the sweeper is deleting entries right now, inside Step.
  [[nodiscard]] bool steps() const { return steps_; }

 private:
  void BeginPass();
  void SweepKeys(uint32_t db);
  void SweepSessions();
  void SweepHistory();

  Shard& shard_;
  SlotSet due_;
  bool is_busy_ = false;  // whether any slots may be due, or a pass is under way
  bool steps_ = false;
  WriteBatch batch_;

  // A pass: the databases, then the sessions, then the history.
  bool in_pass_ = false;
  SlotSet passing_;
  std::vector<uint32_t> databases_;
  size_t stage_ = 0;
  uint64_t cursor_ = 0;
  bool has_found_ = false;
};

}  // namespace cloakroom
