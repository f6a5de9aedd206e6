#include "client/cli/table/dialect.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "client/cli/table/records.h"

namespace cloakroom::tables {
namespace {

/// The first cell that has something.
struct Place {
  uint64_t line = 0;  // 0: none has it
  size_t column = 0;

  explicit operator bool() const { return line != 0; }
  void Note(const Place& here) {
    if (line == 0) *this = here;
  }
};

/// What a reading of the whole file in one dialect has met.
struct Evidence {
  uint64_t faults = 0;  // rows of the wrong width, and quotes that enclose nothing
  Place null_mark;      // \N
  Place null_word;      // NULL
  Place doubled;        // a backslash before another, or before a line break in quotes
  Place common_escape;  // \n, \r or \t
  Place rare_escape;    // \b, \f, \v or \0
  Place no_escape;      // a backslash that no database writes
  Place path;           // C:\new, unless it is "C:" and a line break
  Place quoted;
  Place quoted_comma;   // as Excel writes it between tabs
  Place needed_quotes;  // around a separator, a quote, a line break or nothing
  Place stray_quote;    // which a writer of quotes would have doubled
};

/// Whether a backslash at `at` follows the letter of a drive, as in C:\new.
bool FollowsDrive(std::string_view text, size_t at) {
  return at >= 2 && text[at - 1] == ':' && absl::ascii_isalpha(text[at - 2]) &&
         (at == 2 || text[at - 3] == ' ');
}

void WeighBackslashes(std::string_view text, const Place& here, Evidence& found) {
  for (size_t at = text.find('\\'); at < text.size(); at = text.find('\\', at + 2)) {
    // One before a separator or a quote shows in the faults.
    if (at + 1 == text.size() || std::string_view("\",;|\t\r").find(text[at + 1]) != text.npos)
      continue;
    const char next = text[at + 1];
    const bool is_common = next == 'n' || next == 'r' || next == 't';
    if (next == '\\' || next == '\n')
      found.doubled.Note(here);
    else if (!is_common && std::string_view("bfv0").find(next) == text.npos)
      found.no_escape.Note(here);
    else if (FollowsDrive(text, at))
      found.path.Note(here);
    else
      (is_common ? found.common_escape : found.rare_escape).Note(here);
  }
}

void WeighCell(const Cell& cell, const Dialect& dialect, const Place& here, Evidence& found) {
  const std::string& text = cell.text;
  if (cell.form == Cell::Form::kNull) found.null_mark.Note(here);
  if (cell.form == Cell::Form::kBadlyQuoted) ++found.faults;
  if (cell.form == Cell::Form::kQuoted) {
    found.quoted.Note(here);
    if (dialect.separator == '\t' && text.find(',') != text.npos) found.quoted_comma.Note(here);
    if (text.empty() || text.find_first_of({'"', '\r', '\n', dialect.separator}) != text.npos)
      found.needed_quotes.Note(here);
  } else if (text == "NULL") {
    found.null_word.Note(here);
  } else if (text.find('"') != text.npos) {
    found.stray_quote.Note(here);
  }
  WeighBackslashes(text, here, found);
}

Result<Evidence> Weigh(TextFile& file, const Layout& layout, const Dialect& dialect) {
  Evidence found;
  const size_t width = layout.columns.names.size();
  TRY_VOID(ForEachRecord(file, dialect, layout.first_line, [&](Record& record) -> Result<bool> {
    if (record.cells.size() < width || record.Width() > width) ++found.faults;
    for (size_t i = 0; i < record.cells.size(); ++i)
      WeighCell(record.cells[i], dialect, {record.line, i}, found);
    return true;
  }));
  return found;
}

/// Makes the three decisions, from a reading with quotes and without escapes.
class Judge {
 public:
  Judge(TextFile& file, const FileOptions& options, const Evidence& found, Layout& layout)
      : file_(file), options_(options), found_(found), layout_(layout) {}

  Result<void> Settle() {
    Dialect& dialect = layout_.dialect;
    dialect.quotes = options_.quotes ? *options_.quotes : HasQuotes();
    if (!options_.escapes) {
      TRY(dialect.escapes, HasEscapes());
    }
    if (dialect.escapes) dialect.cr_ends_line = layout_.has_only_cr;
    // `mysql --batch` writes NULL. Programs that write \N, quotes or lone backslashes do not.
    if (!options_.null_word && found_.null_word && MayBeDump() && !found_.null_mark &&
        !found_.no_escape && (dialect.escapes || !found_.path)) {
      dialect.null_word = "NULL";
      Tell(found_.null_word, "NULL is taken for no value; --null '' keeps it as text");
    }
    return {};
  }

 private:
  /// Whether this may be the plain output of psql or MySQL, and not that of a spreadsheet.
  [[nodiscard]] bool MayBeDump() const {
    return layout_.dialect.separator == '\t' && !layout_.dialect.quotes;
  }

  bool HasQuotes() {
    const char separator = layout_.dialect.separator;
    if ((separator != '\t' && separator != '|') || layout_.has_quoted_header) return true;
    const bool is_dump = found_.null_mark || (found_.stray_quote && found_.faults > 0);
    if (found_.needed_quotes && !found_.stray_quote && !is_dump) return true;
    if ((found_.needed_quotes || found_.quoted_comma) && !is_dump && layout_.has_crlf) return true;
    const bool may_escape =
        (found_.doubled || found_.common_escape) && !found_.no_escape && !found_.path;
    if (found_.quoted_comma && !found_.stray_quote && !is_dump && !may_escape) {
      Tell(found_.quoted_comma, "quotes are taken to enclose the cell; --quotes no keeps them");
      return true;
    }
    if (found_.quoted) Tell(found_.quoted, "quotes are taken for text; --quotes yes removes them");
    return false;
  }

  Result<bool> HasEscapes() {
    if (found_.no_escape || !file_.marks().backslash) return false;
    if (found_.faults > 0) {
      Dialect other = layout_.dialect;
      TRY(const Evidence without, Weigh(file_, layout_, other));
      other.escapes = true;
      other.cr_ends_line = layout_.has_only_cr;
      TRY(const Evidence with, Weigh(file_, layout_, other));
      if (with.faults != without.faults) return with.faults < without.faults;
    }
    if (found_.null_mark && !layout_.dialect.quotes) return true;
    if (found_.path && !(MayBeDump() && found_.doubled)) {
      if (MayBeDump())
        Tell(found_.path, "backslashes are taken for text; --escapes yes reads them as escapes");
      return false;
    }
    const Place any = found_.doubled         ? found_.doubled
                      : found_.common_escape ? found_.common_escape
                                             : found_.rare_escape;
    if (!any) return false;
    // With quotes, MySQL writes line breaks and tabs as they are.
    const bool is_like_mysql = !found_.common_escape && found_.doubled;
    // A file from Windows is as likely to have CORP\nina as to be a dump.
    const bool is_like_dump = found_.doubled || (found_.common_escape && !layout_.has_crlf);
    if (MayBeDump() ? is_like_dump : is_like_mysql && found_.null_mark) {
      Tell(any,
           "backslashes are taken for escapes, as psql and MySQL write them; --escapes no keeps "
           "them");
      return true;
    }
    if (MayBeDump())
      return Fail(
          Code::kInvalid,
          "{}: the backslash may be text or an escape; say it with --escapes no or --escapes yes",
          Describe(any));
    if (is_like_mysql)
      Tell(any, "backslashes are taken for text; for a file of MySQL, say --escapes yes");
    return false;
  }

  [[nodiscard]] std::string Describe(const Place& place) const {
    return fmt::format("line {}, {}", place.line, layout_.columns.Describe(place.column));
  }
  void Tell(const Place& place, std::string_view what) {
    layout_.notes.push_back(fmt::format("{}: {}", Describe(place), what));
  }

  TextFile& file_;
  const FileOptions& options_;
  const Evidence& found_;
  Layout& layout_;
};

}  // namespace

Result<void> SettleDialect(TextFile& file, const FileOptions& options, Layout& layout) {
  Dialect& dialect = layout.dialect;
  // A file of refused rows is plain CSV, whatever its rows look like.
  if (layout.is_json || layout.columns.names.front() == kReasonColumn) return {};
  dialect.cr_ends_line = layout.has_only_cr || dialect.separator != '\t';
  const TextFile::Marks& marks = file.marks();
  const bool is_csv = dialect.separator != '\t' && dialect.separator != '|';
  Evidence found;
  if (marks.backslash || (!is_csv && (marks.quote || marks.null_word))) {
    Dialect plain = dialect;
    plain.escapes = false;
    TRY(found, Weigh(file, layout, plain));
  }
  TRY_VOID(Judge(file, options, found, layout).Settle());
  if (options.null_word) dialect.null_word = *options.null_word;
  return {};
}

}  // namespace cloakroom::tables
