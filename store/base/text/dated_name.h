#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// A file name pattern with a UTC timestamp, such as "nightly-%Y%m%d.img". Supports %Y %m %d %H %M
/// %S, %F for %Y-%m-%d, and %% for a percent sign.
class DatedName {
 public:
  /// Parses a pattern. It must contain every unit from the year down to its smallest one, in any
  /// order, so that the names identify the newest file.
  ///   errors  kInvalid  an unknown conversion or a missing unit, which the message names
  [[nodiscard]] static Result<DatedName> Parse(std::string_view pattern);
  /// Parses a pattern with any units or none, such as "daily-%d.img". The result supports only At.
  ///   errors  kInvalid  the pattern has an unknown conversion
  [[nodiscard]] static Result<DatedName> ParseAny(std::string_view pattern);

  /// The file name for `time`, in Unix milliseconds.
  [[nodiscard]] std::string At(TimeMs time) const;
  /// The earliest time for which At returns `name`, or nullopt if there is none.
  [[nodiscard]] std::optional<TimeMs> TimeOf(std::string_view name) const;

 private:
  /// Literal text, or a conversion.
  struct Part {
    char unit = 0;  // the conversion letter, or 0 for text
    std::string text;
  };

  void AddText(std::string_view text);

  std::vector<Part> parts_;
};

}  // namespace cloakroom
