#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/cli/table/file/header.h"

namespace cloakroom::tables {

/// Evidence that a row's cells do not line up with the columns.
struct Misfit {
  size_t column = 0;
  std::string what;
};

/// Checks whether a row is truncated, or its cells may have shifted or merged.
[[nodiscard]] std::optional<Misfit> FindMisfit(const Record& record, const Layout& layout);

/// Returns the cells per row if `records` start a CSV file from `firebase auth:export`, or else 0.
[[nodiscard]] size_t CellsOfFirebase(std::span<const Record> records);
/// Returns the column names for a Firebase CSV file, as spelled in Firebase's JSON export.
[[nodiscard]] std::vector<std::string> NamesOfFirebase(size_t cells);
/// Restores the quotes that are part of a name in a Firebase CSV row.
void RestoreFirebaseQuotes(Record& record);

}  // namespace cloakroom::tables
