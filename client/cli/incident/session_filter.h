#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/incident/typed_time.h"

namespace cloakroom::incident {

/// The conditions of a search. A session must meet all of them.
class SessionFilter {
 public:
  /// The values of the options, as they were typed.
  struct Options {
    std::optional<std::string> ip{}, before{}, since{}, agent{}, acting_as{};
    std::vector<std::string> meta{};  // NAME=VALUE
  };

  ///   errors  kInvalid  the message names the option
  [[nodiscard]] static Result<SessionFilter> Parse(const Options& options);

  [[nodiscard]] bool empty() const {
    return ip_.empty() && !before_ && !since_ && agent_.empty() && meta_.empty();
  }
  /// The arguments for SESSION.SCAN and REVOKEMATCH. An age counts from `now`, a unix time.
  [[nodiscard]] std::vector<std::string> ServerArgs(TimeMs now) const;
  /// Continues "sessions" in a sentence: " with address 192.0.2.1 and login before ...".
  [[nodiscard]] std::string Describe(TimeMs now) const;

 private:
  [[nodiscard]] Result<void> ParsePeriod(const Options& options);
  [[nodiscard]] Result<void> ParseMeta(const Options& options);

  std::string ip_;
  std::optional<TypedTime> before_;
  std::optional<TypedTime> since_;
  std::string agent_;  // a glob
  std::vector<std::pair<std::string, std::string>> meta_;
};

}  // namespace cloakroom::incident
