#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/format/dates.h"
#include "client/cli/table/file/header.h"
#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/values.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

/// A user or a friendship from a file.
struct Row {
  uint64_t line = 0;
  uint64_t number = 0;    // counts from 1; one line of JSON can hold many rows
  std::string_view text;  // as in the file
  /// Why the row is refused, prefixed with its line. If non-empty, the fields below are unset.
  std::string fault;

  std::string_view id;
  std::vector<Field> fields;
  std::vector<std::string_view> absent;  // the fields for which the row has no value

  std::string_view other;
  State state = State::kFriends;
  std::optional<TimeMs> since;
};

/// Reads users or friendships from a file in any supported format. Error messages start with
/// the line and column, if known, and omit the file name.
class TableFile {
 public:
  using Take = FunctionRef<Result<void>(const Row& row)>;

  ///   errors  see FindHeader and SettleDialect
  [[nodiscard]] static Result<TableFile> Open(TextFile text, FileOptions options);

  /// Runs the first pass. This pass infers the date order, so `since` may be wrong in its rows.
  ///   errors  kInvalid  the date order, a mapping or a missing state is ambiguous, or --map
  ///                     matches no column
  [[nodiscard]] Result<void> Check(Take take);
  /// Runs a later pass. A row is valid only during the call to `take`.
  [[nodiscard]] Result<void> Read(Take take);

  [[nodiscard]] const Layout& layout() const { return layout_; }
  /// Describes the columns that Check found: "ID -> id, E-Mail -> email".
  [[nodiscard]] const std::string& mapping() const { return mapping_; }
  /// Whether the file looks like a CSV export from version 0.2.0, which has no marker, and
  /// would yield different rows if read as one. Valid after Check.
  [[nodiscard]] bool MayMisreadOldExport() const;

 private:
  TableFile(TextFile text, FileOptions options, Layout layout);
  // An error from these methods becomes the row's `fault`, and starts with a column or a colon.
  // ReadCells and ReadJsonCells return whether the record is a row.
  [[nodiscard]] Result<bool> ReadCells(Record& record);
  [[nodiscard]] Result<bool> ReadJsonCells(Record& record);
  [[nodiscard]] Result<void> ReadRow(const Record& record, Row& row);
  [[nodiscard]] Result<void> ReadPair(const Record& record, Row& row);
  [[nodiscard]] Result<std::string_view> ReadId(const Record& record, size_t column);
  [[nodiscard]] tl::unexpected<Error> Fault(size_t column, std::string_view what) const;
  [[nodiscard]] bool RepeatsHeader(const Record& record) const;
  [[nodiscard]] Result<void> SettleMissingStates();
  [[nodiscard]] Result<void> SettleDateOrder();
  void RecordColumns();
  void RecordValues(const Row& row);
  void AddRemarks();

  TextFile text_;
  FileOptions options_;
  Layout layout_;
  std::vector<std::string> json_names_;  // the source of `layout_.columns`
  Writer json_writer_ = Writer::kUnknown;
  bool is_ambiguous_ = false;  // the last fault concerns the whole file
  // Collected during the first pass.
  std::set<std::string> sources_;
  std::string mapping_;
  std::set<size_t> used_mappings_;
  std::map<std::string, std::string> nearly_unique_;  // "email" -> a notice about column `e-mail`
  std::string first_apostrophe_;                      // a notice for the user
  bool has_rows_ = false;
  bool has_email_ = false;
  bool has_username_ = false;
  bool has_since_ = false;
  bool has_stated_friends_ = false;
  uint64_t first_stateless_line_ = 0;  // 0: every pair has a state
  // Collected during the current pass.
  std::array<std::string, 5> first_dates_;  // location and text, indexed by OrderShown
  uint64_t numbers_ = 0;                    // the number of numeric ids
  uint64_t words_ = 0;
  std::string first_word_;  // location and text of the first non-numeric id
};

}  // namespace cloakroom::tables
