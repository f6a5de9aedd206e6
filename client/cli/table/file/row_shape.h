#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/cli/table/file/header.h"

namespace cloakroom::tables {

/// A sign that the cells of a row are not in their columns.
struct Misfit {
  size_t column = 0;
  std::string what;
};

/// Finds rows that are cut off, or whose cells may have shifted or merged.
[[nodiscard]] std::optional<Misfit> FindMisfit(const Record& record, const Layout& layout);

/// How many cells the rows have, if `records` begin a CSV file of `firebase auth:export`, or 0.
[[nodiscard]] size_t CellsOfFirebase(std::span<const Record> records);
/// The columns of such a file, named as in Firebase's JSON.
[[nodiscard]] std::vector<std::string> NamesOfFirebase(size_t cells);
/// Puts back the quotes that belong to a name, in a row of such a file.
void RestoreFirebaseQuotes(Record& record);

}  // namespace cloakroom::tables
