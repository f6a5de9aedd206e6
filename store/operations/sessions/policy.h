#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "store/base/result.h"
#include "store/op/session_op.h"
#include "store/op/session_policy.h"

namespace cloakroom {

/// One item of a policy, as SESSION.POLICY shows it. Times whose name lacks `-ms` are in seconds.
struct PolicyItem {
  std::string_view name;
  std::variant<int64_t, std::string> value;
};

/// All items in the order of the documentation, with the values that are in force.
[[nodiscard]] std::vector<PolicyItem> ListPolicy(const SessionPolicy& stored);

/// Sets one item. Names and keywords are case-insensitive. The value `default` gives a number
/// its value in a new store. A NIST preset sets its own idle and abs, and shortens timeouts that
/// exceed its limits.
///   errors  kInvalid     the item or value is unknown
///           kOutOfRange  the value is outside the item's range
[[nodiscard]] Result<void> SetPolicyItem(SessionPolicy& policy, std::string_view name,
                                         std::string_view value);

/// Sets several items: name, value, name, value, ... Their order does not matter: an explicit
/// idle overrides a preset's. After an error, some items may already be set.
[[nodiscard]] Result<void> SetPolicyItems(SessionPolicy& policy, StringSpan items);

/// Clamps a session's timeouts to the limits of the policy's preset. Returns whether any changed.
bool CutToPreset(const SessionPolicy& policy, bool is_anonymous, TimeMs& idle_ms, TimeMs& abs_ms);

}  // namespace cloakroom
