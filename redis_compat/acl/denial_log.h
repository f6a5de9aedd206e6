#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "redis_compat/acl/permission.h"
#include "store/base/time.h"

namespace cloakroom {

/// The most recent permission and authentication failures, for ACL LOG. Identical failures
/// within a minute of each other share one entry.
class DenialLog {
 public:
  struct Item {
    DenialReason reason = DenialReason::kCommand;
    std::string_view context;  // where the command ran: "toplevel", "multi" or "lua"
    std::string object;        // the command, key, channel or namespace
    std::string user;
    std::string client;  // the client's line in CLIENT LIST format
    TimeMs at_ms = 0;    // the latest occurrence, by the steady clock
    uint64_t count = 1;
    TimeMs first_ms = at_ms;  // the first occurrence
    int64_t id = 0;           // the entry-id, which Add assigns
  };

  void Add(Item item);
  void Clear() { items_.clear(); }
  void set_items_max(size_t items_max) { items_max_ = items_max; }
  /// Returns the entries, newest first.
  [[nodiscard]] const std::deque<Item>& items() const { return items_; }

  /// Returns the number of denials since startup or the last ResetCounts.
  [[nodiscard]] uint64_t CountOf(DenialReason reason) const {
    return counts_[static_cast<size_t>(reason)];
  }
  void ResetCounts() { counts_ = {}; }

 private:
  std::deque<Item> items_;
  int64_t next_id_ = 0;
  size_t items_max_ = 128;
  std::array<uint64_t, 5> counts_{};
};

/// Returns the reason's name: "command", "key", "channel", "namespace" or "auth".
[[nodiscard]] std::string_view ReasonName(DenialReason reason);

}  // namespace cloakroom
