#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/cli/table/file/table_file.h"
#include "client/cli/table/key_groups.h"

namespace cloakroom::tables {

/// Finds rows that conflict with earlier rows of the same file. Needs no server.
class Duplicates {
 public:
  /// With `checks_values`, compares unique values as well as ids, using the server's rules.
  explicit Duplicates(bool checks_values) : checks_values_(checks_values) {}

  /// Records a row. Call for each valid row of the first pass.
  [[nodiscard]] Result<void> Add(const Row& row);
  /// Finds the conflicts. Returns a notice about exact duplicates, or an empty string.
  [[nodiscard]] Result<std::string> Compare();
  /// In the second pass, returns why `row` is refused, prefixed with its line. Empty if it is not.
  [[nodiscard]] std::string FaultOf(const Row& row, const Columns& columns) const;

 private:
  struct Conflict {
    uint64_t earlier_line = 0;
    std::string field;  // empty: the ids conflict
  };
  void Refuse(uint64_t row, Conflict conflict);

  const bool checks_values_;
  bool has_pairs_ = false;
  KeyGroups ids_;
  KeyGroups values_;
  std::vector<bool> is_refused_;            // indexed by Row::number
  std::map<uint64_t, Conflict> conflicts_;  // kept only for the first refused rows
};

}  // namespace cloakroom::tables
