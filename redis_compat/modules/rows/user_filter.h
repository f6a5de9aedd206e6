#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>
#include "store/base/result.h"
#include "store/rows/user_row.h"

namespace cloakroom {

/// The MATCH clauses of USER.SCAN. A user passes if any clause matches, or if there is none.
class UserFilter {
 public:
  ///   words      MATCH, a field and a pattern for each clause; they must outlive the filter
  ///   folds_all  whether all fields are compared like `email`
  ///   errors     kOutOfRange  too many clauses, or too long a pattern
  ///              kInvalid     a pattern that must be folded is not UTF-8
  [[nodiscard]] static Result<UserFilter> Parse(std::span<const std::string_view> words,
                                                bool folds_all);

  [[nodiscard]] bool Passes(std::string_view id, const UserRow& row) const;
  /// A rough factor by which filtering a row costs more than listing it.
  [[nodiscard]] size_t Cost() const;

 private:
  struct Clause {
    std::string_view field;
    bool folds = false;
    std::string pattern;
    std::u32string code_points{};  // of a folded pattern with `?` or a set; otherwise empty

    [[nodiscard]] bool Matches(std::string_view value) const;
  };

  std::vector<Clause> clauses_;
};

}  // namespace cloakroom
