#pragma once

#include <string>

#include "client/cli/format/meter.h"
#include "client/cli/table/file/options.h"
#include "client/cli/table/pipeline.h"

namespace cloakroom::tables {

/// The result of a command that processed all rows.
struct Outcome {
  std::string summary;
  bool is_clean = true;  // false: rows were refused, or a unique value is duplicated
};

struct ImportOptions {
  std::string path;            // "-": standard input
  std::string refused_path{};  // empty: `path` + ".refused"
  FileOptions file{};
  bool updates = false;
  bool only_checks = false;  // stop after the first pass, which needs no server
};

struct ExportOptions {
  std::string path = "-";
  bool as_csv = false;
  int rows = 1;  // rows per friendship
};

/// Validates all rows of a file, advances the id sequence, and writes the rows. If the file as
/// a whole is ambiguous, fails before writing anything.
[[nodiscard]] Result<Outcome> Import(const Target& target, const ImportOptions& options,
                                     Meter& meter);
[[nodiscard]] Result<Outcome> Export(const Target& target, Kind kind, const ExportOptions& options,
                                     Meter& meter);
/// Rewrites the users' index entries or the second row of each friendship, and advances the id
/// sequence. Prints users who share a unique value to standard output.
[[nodiscard]] Result<Outcome> Repair(const Target& target, Kind kind, Meter& meter);
/// Deletes all rows, but keeps the id sequence.
[[nodiscard]] Result<Outcome> Drop(const Target& target, Kind kind, Meter& meter);

}  // namespace cloakroom::tables
