#pragma once

#include <initializer_list>
#include <string_view>
#include <vector>

#include "store/op/session_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Returns the pairs of `meta`, and an empty value for each of `names` that is set in `session`.
/// Ops cannot delete meta.
[[nodiscard]] inline std::vector<std::string_view> WithCleared(
    const SessionSpace& space, const SessionView& session,
    std::initializer_list<std::string_view> names, StringSpan meta = {}) {
  std::vector<std::string_view> pairs;
  for (const std::string_view name : names)
    if (!FindMeta(session, *space.NamespaceOf(session).names, name).value_or("").empty())
      pairs.insert(pairs.end(), {name, ""});
  pairs.insert(pairs.end(), meta.begin(), meta.end());
  return pairs;
}

/// The meta with which a logout that keeps the session changes it. What describes the login must
/// reach neither the anonymous session nor the next user.
[[nodiscard]] inline std::vector<std::string_view> LogoutMeta(const SessionSpace& space,
                                                              const SessionView& session,
                                                              StringSpan meta) {
  return WithCleared(space, session, {kUserLabelMeta, kActingAsMeta}, meta);
}

}  // namespace cloakroom
