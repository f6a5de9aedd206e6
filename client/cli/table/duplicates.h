#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/cli/table/file/table_file.h"
#include "client/cli/table/key_groups.h"

namespace cloakroom::tables {

/// Finds the rows of a file that conflict with earlier ones, without a server.
class Duplicates {
 public:
  /// With `checks_values`, unique values are compared as well as ids, by the server's rules.
  explicit Duplicates(bool checks_values) : checks_values_(checks_values) {}

  /// Takes each row without a fault, in the first pass.
  [[nodiscard]] Result<void> Add(const Row& row);
  /// Compares the rows. Returns a note on users who are repeated unchanged, or an empty text.
  [[nodiscard]] Result<std::string> Compare();
  /// Why a row of the second pass is refused, beginning with its line. Empty: it is not.
  [[nodiscard]] std::string FaultOf(const Row& row, const Columns& columns) const;

 private:
  struct Conflict {
    uint64_t earlier_line = 0;
    std::string field;  // empty: the id
  };
  void Refuse(uint64_t row, Conflict conflict);

  const bool checks_values_;
  bool has_pairs_ = false;
  KeyGroups ids_;
  KeyGroups values_;
  std::vector<bool> is_refused_;            // by Row::number
  std::map<uint64_t, Conflict> conflicts_;  // of the first refused rows only
};

}  // namespace cloakroom::tables
