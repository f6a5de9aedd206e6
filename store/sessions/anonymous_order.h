#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <tuple>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// The anonymous sessions of namespaces with a quota, least recently used first. The order is
/// updated lazily: using a session does not move it, so it is at or before its true position. A
/// reader that finds it too early moves it. Every call is O(log n).
class AnonymousOrder {
 public:
  struct Place {
    uint32_t ns = 0;
    TimeMs used = 0;  // a lower bound of the session's last use
    uint64_t serial = 0;
    friend bool operator<(const Place& a, const Place& b) {
      return std::tie(a.ns, a.used, a.serial) < std::tie(b.ns, b.used, b.serial);
    }
  };
  struct Item {
    Place place;
    SessionKey key;
  };

  AnonymousOrder();
  ~AnonymousOrder();
  AnonymousOrder(const AnonymousOrder&) = delete;
  AnonymousOrder& operator=(const AnonymousOrder&) = delete;

  /// Add ignores a session that is already present, and Remove one that is absent.
  void Add(const SessionView& session);
  void Remove(const SessionView& session);
  void Remove(const Place& place);
  /// Moves a session to the position for the last-use time `used`.
  void Move(Item& item, TimeMs used);
  /// The first session after `after` in the same namespace whose slot is `wanted`. Each skipped
  /// session costs O(1).
  [[nodiscard]] std::optional<Item> Next(const Place& after,
                                         FunctionRef<bool(uint32_t slot)> wanted) const;
  [[nodiscard]] bool Has(const SessionView& session) const;

  [[nodiscard]] size_t size() const;
  /// Approximate memory of the order. O(1).
  [[nodiscard]] size_t bytes() const;
  /// See SessionSpace::RepackIndexes.
  void Repack();
  /// Removes up to `budget` sessions. Returns true when none is left.
  bool Drain(size_t budget);

 private:
  [[nodiscard]] Place PlaceOf(const SessionView& session) const;

  struct Trees;
  std::unique_ptr<Trees> trees_;
};

}  // namespace cloakroom
