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
  ///   args       MATCH, a field and a pattern for each clause
  ///   folds_all  whether all fields are case-folded like `email`
  ///   errors     kOutOfRange  too many clauses, or a pattern is too long
  ///              kInvalid     a pattern that must be folded is not UTF-8
  [[nodiscard]] static Result<UserFilter> Parse(std::span<const std::string_view> args,
                                                bool folds_all);

  /// Folds one field or tries one clause, and adds the estimated time to `work_ns`.
  ///   returns  whether the user passes. No value: undecided, call again with the same row
  [[nodiscard]] std::optional<bool> Step(std::string_view id, const UserRow& row, size_t& work_ns);
  /// The approximate cost of filtering a row, as a multiple of the cost of listing it.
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

  std::vector<Clause> clauses_;  // sorted by field, so that each field is folded once

  // The progress in the current row.
  size_t next_ = 0;
  bool has_folded_ = false;  // whether the next clause's field has been folded
  std::optional<std::u32string> folded_;
};

}  // namespace cloakroom
