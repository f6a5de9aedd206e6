#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/text/glob.h"
#include "store/base/text/ip_range.h"
#include "store/op/session_history_op.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// A "remember me" login dates from its password check, and an anonymous session from its creation.
[[nodiscard]] TimeMs LoginTime(const SessionView& session);

/// Selects the sessions that meet all of the given conditions.
class SessionMatch {
 public:
  struct Conditions {
    std::optional<std::string_view> ip{};     // a range with one of the session's addresses
    std::optional<TimeMs> before{};           // the login was earlier, in store time
    std::optional<TimeMs> since{};            // the login was at this time or later
    std::optional<std::string_view> agent{};  // a pattern for the meta `agent`, in any case
    std::optional<std::string_view> label{};  // a part of the meta `user_label`, in any case
    StringSpan meta{};                        // names and their exact values
    bool acting = false;                      // the meta `acting_as` is not empty
  };

  /// `conditions.meta` must outlive the result.
  ///   errors  kInvalid, kOutOfRange  the range, the pattern or the label is malformed
  [[nodiscard]] static Result<SessionMatch> Of(const Conditions& conditions);

  /// Whether there is no condition, so that every session matches.
  [[nodiscard]] bool empty() const { return !before_ && !since_ && !reads_meta(); }
  [[nodiscard]] bool Matches(const SessionSpace& space, const SessionView& session) const;
  /// A history record has no time of login, so that of its creation counts.
  [[nodiscard]] bool Matches(const EndedSession& record) const;

 private:
  /// Which conditions the meta of one session has met so far.
  struct Met {
    size_t count = 0;
    bool has_address = false;
  };

  [[nodiscard]] bool reads_meta() const {
    return ip_ || agent_ || label_ || acting_ || !meta_.empty();
  }
  [[nodiscard]] bool IsInPeriod(TimeMs login) const;
  [[nodiscard]] bool HasAddress(std::string_view name, std::string_view value) const;
  void Test(std::string_view name, std::string_view value, Met& met) const;
  [[nodiscard]] bool IsComplete(const Met& met) const;

  std::optional<IpRange> ip_;
  std::optional<TimeMs> before_;
  std::optional<TimeMs> since_;
  std::optional<Glob> agent_;
  std::optional<std::string> label_;  // folded
  StringSpan meta_;
  bool acting_ = false;
};

}  // namespace cloakroom
