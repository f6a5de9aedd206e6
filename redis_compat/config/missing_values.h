#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"

namespace cloakroom {

/// The options of a command line that are followed by another option instead of a value, as after
/// an empty shell variable. A value may begin with dashes, so they matter only if the start fails.
/// Holds no argument other than the names of options.
class MissingValues {
 public:
  ///   arguments       those after the program name
  ///   is_data_option  recognizes the options that only the command line has, such as --restore
  MissingValues(std::span<const std::string> arguments,
                FunctionRef<bool(std::string_view)> is_data_option);

  /// Whether the start must not be tried, because one option would take both a secret option and
  /// its secret as values. `bind`, for example, would log the secret and look it up as a name.
  [[nodiscard]] bool exposes_secret() const { return exposes_secret_; }

  /// Returns the message for a start that has failed with `error`. It names each such option and
  /// the one that follows it. It omits `error` if that could quote the second option's secret.
  [[nodiscard]] std::string Explain(std::string_view error) const;

 private:
  struct Gap {
    std::string option;
    std::string next;            // empty: no known option, so it may be a secret
    bool may_be_secret = false;  // `next` may also be the intended secret value of `option`
    bool hides_error = false;
  };

  std::vector<Gap> gaps_;
  bool exposes_secret_ = false;
};

}  // namespace cloakroom
