#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>
#include "store/base/result.h"
#include "store/base/text/glob.h"
#include "store/rows/user_row.h"

namespace cloakroom {

/// The MATCH clauses of USER.SCAN. A user passes if any clause matches, or if there is none.
class UserFilter {
 public:
  ///   words      MATCH, a field and a pattern for each clause
  ///   folds_all  whether all fields are compared like `email`
  ///   errors     kOutOfRange  too many clauses, or too long a pattern
  ///              kInvalid     a pattern that must be folded is not UTF-8
  [[nodiscard]] static Result<UserFilter> Parse(std::span<const std::string_view> words,
                                                bool folds_all);

  /// Folds one field or tries one clause, and adds the estimated time for that to `work_ns`.
  ///   returns  whether the user passes. No value: call it again with the same row
  [[nodiscard]] std::optional<bool> Step(std::string_view id, const UserRow& row, size_t& work_ns);
  /// A rough factor by which filtering a row costs more than listing it.
  [[nodiscard]] size_t Cost() const;

 private:
  struct Clause {
    std::string field;
    bool folds = false;
    std::string pattern;
    Glob of_bytes{};
    Glob of_code_points{};  // for a folded value

    /// `folded` has no value if `value` is not UTF-8, or if the clause does not fold.
    [[nodiscard]] bool Matches(std::string_view value,
                               const std::optional<std::u32string>& folded) const;
  };

  std::vector<Clause> clauses_;  // by field, so that each is folded once

  // The progress in the current row.
  size_t next_ = 0;
  bool has_folded_ = false;  // the field of the next clause
  std::optional<std::u32string> folded_;
};

}  // namespace cloakroom
