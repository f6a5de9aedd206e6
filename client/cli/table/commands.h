#pragma once

#include <string>

#include "client/cli/table/file/options.h"
#include "client/cli/table/meter.h"
#include "client/cli/table/pipeline.h"

namespace cloakroom::tables {

/// How a command has ended that has gone through all rows.
struct Outcome {
  std::string summary;
  bool is_clean = true;  // false: rows were refused, or users share a value
};

struct ImportOptions {
  std::string path;            // "-": standard input
  std::string refused_path{};  // empty: `path` with .refused
  FileOptions file{};
  bool updates = false;
  bool only_checks = false;  // ends after the first pass, and needs no server
};

struct ExportOptions {
  std::string path = "-";
  bool as_csv = false;
  int rows = 1;  // of a friendship
};

/// Checks all rows of a file, raises the sequence, and writes the rows. If the file is ambiguous as
/// a whole, it fails before it has written anything.
[[nodiscard]] Result<Outcome> Import(const Target& target, const ImportOptions& options,
                                     Meter& meter);
[[nodiscard]] Result<Outcome> Export(const Target& target, Kind kind, const ExportOptions& options,
                                     Meter& meter);
/// Writes index entries or second rows again, raises the sequence, and prints on standard output
/// the users who share a unique value.
[[nodiscard]] Result<Outcome> Repair(const Target& target, Kind kind, Meter& meter);
/// Deletes all rows. The sequence stays.
[[nodiscard]] Result<Outcome> Drop(const Target& target, Kind kind, Meter& meter);

}  // namespace cloakroom::tables
