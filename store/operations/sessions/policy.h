#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "store/base/result.h"
#include "store/op/session_op.h"
#include "store/op/session_policy.h"

namespace cloakroom {

/// One item of a policy, as it is read and shown. Times whose name lacks `-ms` are in seconds.
struct PolicyItem {
  std::string_view name;
  std::variant<int64_t, std::string> value;
};

/// All items in the order of the documentation, with the values that are in force.
[[nodiscard]] std::vector<PolicyItem> ListPolicy(const SessionPolicy& stored);

/// Sets one item. Names and words may be in either case. A preset sets its own idle and abs, and
/// cuts longer lifetimes to what it allows.
///   errors  kInvalid     there is no such item, or it has no such value
///           kOutOfRange  the value is outside the item's interval
[[nodiscard]] Result<void> SetPolicyItem(SessionPolicy& policy, std::string_view name,
                                         std::string_view value);

/// Sets several items: name, value, name, value, ... Their order does not matter: an idle that is
/// given with a preset counts. After an error, the policy may have some of the items.
[[nodiscard]] Result<void> SetPolicyItems(SessionPolicy& policy, WordSpan items);

/// Cuts a session's lifetimes to what the policy's preset allows. Returns whether one was longer.
bool CutToPreset(const SessionPolicy& policy, TimeMs& idle_ms, TimeMs& abs_ms);

}  // namespace cloakroom
