#pragma once

#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/time.h"

namespace cloakroom {

/// One element of a collection: a field of a hash, a member of a set or sorted set, or an
/// element of a list.
struct Element {
  std::string_view name;          // unique within its collection, unless that is a list
  std::string_view value{};       // empty if the elements of the type have none
  TimeMs deadline = kNoDeadline;  // only a field of a hash may have one

  [[nodiscard]] bool LiveAt(TimeMs now) const { return deadline == kNoDeadline || now < deadline; }
};
using VisitElement = FunctionRef<void(const Element&)>;

/// The time for those who want all elements that are stored, dead or alive.
inline constexpr TimeMs kBeforeAllDeadlines = 0;

}  // namespace cloakroom
