#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/table/file/dates.h"
#include "client/cli/table/file/header.h"
#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/values.h"
#include "store/base/function_ref.h"

namespace cloakroom::tables {

/// A user or a friendship from a file.
struct Row {
  uint64_t line = 0;
  uint64_t number = 0;    // from 1; a line of JSON can have many rows
  std::string_view text;  // as in the file
  /// Why the row is refused, beginning with its line. If there is a fault, the rest is not set.
  std::string fault;

  std::string_view id;
  std::vector<Field> fields;
  std::vector<std::string_view> absent;  // the fields for which the row has no value

  std::string_view other;
  State state = State::kFriends;
  std::optional<TimeMs> since;
};

/// A file of users or friendships in any of the forms that the tool reads. Messages begin with line
/// and column where these are known, and do not name the file.
class TableFile {
 public:
  using Take = FunctionRef<Result<void>(const Row& row)>;

  ///   errors  those of FindHeader and SettleDialect
  [[nodiscard]] static Result<TableFile> Open(TextFile text, FileOptions options);

  /// The first pass. It decides the order of day and month, so its rows may have a wrong `since`.
  ///   errors  kInvalid  the dates do not show that order, a mapping or a missing state is
  ///                     ambiguous, or --map names no column
  [[nodiscard]] Result<void> Check(Take take);
  /// A later pass. A row is valid during its call of `take`.
  [[nodiscard]] Result<void> Read(Take take);

  [[nodiscard]] const Layout& layout() const { return layout_; }
  /// "ID -> id, E-Mail -> email", for the columns that Check has met.
  [[nodiscard]] const std::string& mapping() const { return mapping_; }
  /// After Check: whether the file has the form of a CSV export of version 0.2.0, which is not
  /// marked, and would give other rows if it were read as one.
  [[nodiscard]] bool MayMisreadOldExport() const;

 private:
  TableFile(TextFile text, FileOptions options, Layout layout);
  // The errors of these are the faults of rows, and begin with a column or a colon.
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
  void NoteColumns();
  void NoteValues(const Row& row);
  void AddNotes();

  TextFile text_;
  FileOptions options_;
  Layout layout_;
  std::vector<std::string> json_names_;  // from which `layout_.columns` were made
  Writer json_writer_ = Writer::kUnknown;
  bool is_ambiguous_ = false;  // the last fault concerns the whole file
  // What the first pass has met.
  std::set<std::string> sources_;
  std::string mapping_;
  std::set<size_t> used_mappings_;
  std::map<std::string, std::string> nearly_unique_;  // "email" -> a note on the column `e-mail`
  std::string first_apostrophe_;                      // a note
  bool has_rows_ = false;
  bool has_email_ = false;
  bool has_username_ = false;
  bool has_since_ = false;
  bool has_stated_friends_ = false;
  uint64_t first_stateless_line_ = 0;  // 0: every pair has a state
  // What this pass has met.
  std::array<std::string, 5> first_dates_;  // place and text, by OrderShown
  uint64_t numbers_ = 0;                    // among the ids
  uint64_t words_ = 0;
  std::string first_word_;  // place and text
};

}  // namespace cloakroom::tables
