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

/// The anonymous sessions of the namespaces that have a quota, least recently used first. A use of
/// a session changes nothing here. So a session stands at or before its true place, and the reader
/// who finds it too far in front moves it. Every call is O(log n).
class VisitorOrder {
 public:
  struct Place {
    uint32_t ns = 0;
    TimeMs used = 0;  // the session was last used then, or later
    uint64_t serial = 0;
    friend bool operator<(const Place& a, const Place& b) {
      return std::tie(a.ns, a.used, a.serial) < std::tie(b.ns, b.used, b.serial);
    }
  };
  struct Visitor {
    Place place;
    SessionKey key;
  };

  VisitorOrder();
  ~VisitorOrder();
  VisitorOrder(const VisitorOrder&) = delete;
  VisitorOrder& operator=(const VisitorOrder&) = delete;

  /// Adds a session, unless it is here.
  void Add(const SessionView& session);
  /// Removes a session, if it is here.
  void Remove(const SessionView& session);
  void Remove(const Place& place);
  /// Moves a visitor to the place for `used`.
  void Move(Visitor& visitor, TimeMs used);
  /// The first visitor of the same namespace behind `after` whose slot is wanted. Each visitor that
  /// is passed over costs O(1).
  [[nodiscard]] std::optional<Visitor> Next(const Place& after,
                                            FunctionRef<bool(uint32_t slot)> wanted) const;
  [[nodiscard]] bool Has(const SessionView& session) const;

  [[nodiscard]] size_t size() const;
  /// About how much memory the order takes. O(1).
  [[nodiscard]] size_t bytes() const;
  /// Removes up to `budget` sessions. True: none is left.
  bool Drain(size_t budget);

 private:
  [[nodiscard]] Place PlaceOf(const SessionView& session) const;

  struct Trees;
  std::unique_ptr<Trees> trees_;
};

}  // namespace cloakroom
