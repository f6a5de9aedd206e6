#pragma once

#include <optional>
#include <string_view>

#include "store/base/result.h"
#include "store/base/text/glob.h"
#include "store/base/text/ip_range.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Selects the sessions that meet all of the given conditions.
class SessionMatch {
 public:
  struct Conditions {
    std::optional<std::string_view> ip{};     // a range with one of the session's addresses
    std::optional<TimeMs> before{};           // the login was earlier, in store time
    std::optional<std::string_view> agent{};  // a pattern for the meta `agent`, in any case
    StringSpan meta{};                        // names and their exact values
  };

  /// `conditions.meta` must outlive the result.
  ///   errors  kInvalid, kOutOfRange  the range or the pattern is malformed
  [[nodiscard]] static Result<SessionMatch> Of(const Conditions& conditions);

  /// Whether there is no condition, so that every session matches.
  [[nodiscard]] bool empty() const { return !ip_ && !before_ && !agent_ && meta_.empty(); }
  [[nodiscard]] bool Matches(const SessionSpace& space, const SessionView& session) const;

 private:
  std::optional<IpRange> ip_;
  std::optional<TimeMs> before_;
  std::optional<Glob> agent_;
  StringSpan meta_;
};

}  // namespace cloakroom
