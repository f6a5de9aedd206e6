#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// A pattern for names of files that are made regularly, with the time in UTC:
/// "nightly-%Y%m%d.img". It may contain %Y %m %d %H %M %S, %F for %Y-%m-%d, and %% for a percent
/// sign.
class DatedName {
 public:
  /// Parses a pattern. It must contain all units from the year down to its smallest one, in any
  /// order. Otherwise the names would not tell which file is the newest.
  ///   errors  kInvalid  the pattern has an unknown conversion, or lacks a unit; the message says
  ///                     which
  [[nodiscard]] static Result<DatedName> Parse(std::string_view pattern);
  /// Parses a pattern with any units or none, such as "daily-%d.img". It is only good for At.
  ///   errors  kInvalid  the pattern has an unknown conversion
  [[nodiscard]] static Result<DatedName> ParseAny(std::string_view pattern);

  /// The name for `time`, unix milliseconds.
  [[nodiscard]] std::string At(TimeMs time) const;
  /// The earliest time for which At returns `name`, or nullopt if there is none.
  [[nodiscard]] std::optional<TimeMs> TimeOf(std::string_view name) const;

 private:
  /// Text, or a unit of time with the letter of its conversion.
  struct Part {
    char unit = 0;  // 0: text
    std::string text;
  };

  void AddText(std::string_view text);

  std::vector<Part> parts_;
};

}  // namespace cloakroom
