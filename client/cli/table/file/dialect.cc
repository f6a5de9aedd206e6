#include <absl/strings/ascii.h>

#include <algorithm>
#include <set>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/header.h"
#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/records.h"

namespace cloakroom::tables {
namespace {

/// The position of the first cell in which a pattern was found.
struct Place {
  uint64_t line = 0;  // the line number, or 0 if the pattern was not found
  size_t column = 0;

  explicit operator bool() const { return line != 0; }
  void SetIfFirst(const Place& here) {
    if (line == 0) *this = here;
  }
};

/// The clues found by parsing the whole file in one CSV dialect.
struct Evidence {
  uint64_t rows = 0;
  uint64_t faults = 0;  // counts rows of the wrong width and unmatched quotes
  Place null_mark;      // the first cell with the null marker \N
  Place null_word;      // the first cell with the word NULL

  bool has_backslash = false;
  Place mysql_escape;    // the first doubled backslash or escaped line break in quotes
  Place common_escape;   // the first \n, \r or \t escape sequence
  Place rare_escape;     // the first \b, \f, \v or \0 escape sequence
  Place path;            // the first Windows path such as C:\new, whose \n looks like an escape
  Place last_backslash;  // the first cell that ends in a backslash, escaping the delimiter
  Place no_escape;       // the first backslash sequence that no database dump would contain
  Place bare_backslash;  // the first cell with a backslash outside quotes

  Place quoted;
  Place bare_value;     // the first cell with an unquoted value other than NULL
  Place needed_quotes;  // the first quoted separator, quote, line break or empty string
  Place quoted_comma;   // the first quoted comma; Excel quotes commas even in TSV files
  Place stray_quote;    // the first lone quote, which a CSV writer would have doubled
};

/// Whether the backslash at index `at` follows a drive letter, as in C:\new.
bool FollowsDrive(std::string_view text, size_t at) {
  return at >= 2 && text[at - 1] == ':' && absl::ascii_isalpha(text[at - 2]) &&
         (at == 2 || text[at - 3] == ' ');
}

/// Classifies the backslash at index `at`, and returns the Evidence field for that kind.
Place& KindOfBackslash(std::string_view text, size_t at, char separator, Evidence& found) {
  if (at + 1 == text.size() || text[at + 1] == '"' || text[at + 1] == separator)
    return found.last_backslash;
  const char next = text[at + 1];
  if (next == '\\' || next == '\n') return found.mysql_escape;
  if (std::string_view("nrtbfv0").find(next) == text.npos) return found.no_escape;
  if (FollowsDrive(text, at)) return found.path;
  return next == 'n' || next == 'r' || next == 't' ? found.common_escape : found.rare_escape;
}

void WeighCell(const Cell& cell, char separator, const Place& here, Evidence& found) {
  const std::string& text = cell.text;
  if (cell.form == Cell::Form::kNull) found.null_mark.SetIfFirst(here);
  if (cell.form == Cell::Form::kBadlyQuoted || cell.form == Cell::Form::kUnclosed) ++found.faults;
  if (cell.form == Cell::Form::kQuoted) {
    found.quoted.SetIfFirst(here);
    if (separator == '\t' && text.find(',') != text.npos) found.quoted_comma.SetIfFirst(here);
    if (text.empty() || text.find_first_of({'"', '\r', '\n', separator}) != text.npos)
      found.needed_quotes.SetIfFirst(here);
  } else if (text == "NULL") {
    found.null_word.SetIfFirst(here);
  } else if (!text.empty()) {
    found.bare_value.SetIfFirst(here);
    if (text.find('"') != text.npos) found.stray_quote.SetIfFirst(here);
  }
  for (size_t at = text.find('\\'); at < text.size(); at = text.find('\\', at + 2)) {
    KindOfBackslash(text, at, separator, found).SetIfFirst(here);
    if (cell.form != Cell::Form::kQuoted) found.bare_backslash.SetIfFirst(here);
  }
}

/// Detects a file's use of quotes, backslash escapes and the word NULL, in that order.
class Judge {
 public:
  Judge(TextFile& file, const FileOptions& options, Layout& layout)
      : file_(file), options_(options), layout_(layout), dialect_(layout.dialect) {}

  Result<void> Settle() {
    const bool is_csv = dialect_.separator != '\t' && dialect_.separator != '|';
    TRY(found_, Weigh(dialect_.quotes, /*escapes=*/false));
    if (!options_.quotes && !is_csv && !layout_.has_quoted_header) TRY_VOID(SettleQuotes());
    layout_.may_have_stray_quotes =
        !options_.quotes && !layout_.has_quoted_header && (!is_csv || layout_.header_line == 0);
    if (!options_.escapes) {
      TRY(dialect_.escapes, HasEscapes());
    }
    if (dialect_.escapes) dialect_.cr_ends_line = layout_.has_only_cr;
    if (options_.null_word)
      dialect_.null_word = *options_.null_word;
    else
      SettleNullWord();
    return {};
  }

 private:
  Result<Evidence> Weigh(bool quotes, bool escapes) {
    Dialect dialect = dialect_;
    dialect.quotes = quotes;
    dialect.escapes = escapes;
    if (escapes) dialect.cr_ends_line = layout_.has_only_cr;
    Evidence found;
    const size_t width = layout_.columns.names.size();
    TRY_VOID(ForEachRecord(file_, dialect, layout_.first_line, [&](Record& record) -> Result<bool> {
      ++found.rows;
      found.has_backslash |= record.text.find('\\') != record.text.npos;
      if (record.cells.size() < width || record.width > width) ++found.faults;
      for (size_t i = 0; i < record.cells.size(); ++i)
        WeighCell(record.cells[i], dialect.separator, {record.line, i}, found);
      return true;
    }));
    return found;
  }

  [[nodiscard]] bool HasBareTabs() const { return dialect_.separator == '\t' && !dialect_.quotes; }
  /// Whether the file may be a psql or MySQL dump: tab-separated, unquoted, and without the CR LF
  /// line endings of spreadsheets.
  [[nodiscard]] bool MayBeDump() const { return HasBareTabs() && !layout_.has_crlf; }

  Result<void> SettleQuotes() {
    dialect_.quotes = false;
    if (!found_.quoted && !found_.stray_quote) return {};
    TRY(const Evidence bare, Weigh(/*quotes=*/false, /*escapes=*/false));
    const bool may_escape =
        (bare.mysql_escape || bare.common_escape) && !bare.no_escape && !bare.path;
    // If the lines inside a quoted cell are valid rows on their own, two stray quotes have probably
    // merged them.
    const bool joins_rows = found_.rows < bare.rows && found_.faults == bare.faults;
    if (!bare.null_mark && !joins_rows && found_.faults <= bare.faults &&
        (!found_.stray_quote || layout_.has_crlf))
      dialect_.quotes =
          found_.needed_quotes || (found_.quoted_comma && (layout_.has_crlf || !may_escape));
    if (!dialect_.quotes && found_.faults < bare.faults) {
      // More rows match the header's width when quotes are parsed. Treat the file as quoted unless
      // parsing backslash escapes fixes as many rows.
      TRY(const Evidence dump, Weigh(/*quotes=*/false, options_.escapes.value_or(true)));
      dialect_.quotes = found_.faults < dump.faults;
    }
    if (!dialect_.quotes) {
      if (found_.quoted) Tell(found_.quoted, "quotes are read as text; --quotes yes removes them");
      found_ = bare;
    } else if (!layout_.has_crlf) {
      Tell(found_.quoted, "quotes are assumed to enclose the cell; --quotes no keeps them");
    }
    return {};
  }

  Result<bool> HasEscapes() {
    if (found_.no_escape || !found_.has_backslash) return false;
    if (found_.faults > 0 || found_.last_backslash) {
      TRY(const Evidence with, Weigh(dialect_.quotes, /*escapes=*/true));
      if (with.faults != found_.faults) return with.faults < found_.faults;
    }
    if (found_.null_mark && !dialect_.quotes) return true;
    const Place any = found_.mysql_escape    ? found_.mysql_escape
                      : found_.common_escape ? found_.common_escape
                      : found_.path          ? found_.path
                                             : found_.rare_escape;
    if (!any) return false;
    // When MySQL quotes values, it writes line breaks and tabs literally. Its output has no header.
    const bool is_like_mysql = found_.mysql_escape && !found_.common_escape && !found_.path;
    const bool is_outfile =
        found_.null_mark || (layout_.header_line == 0 && !found_.bare_backslash);
    if (MayBeDump() ? found_.mysql_escape || (found_.common_escape && !found_.path)
                    : is_like_mysql && is_outfile) {
      Tell(
          any,
          "backslashes are read as escapes, as psql and MySQL write them; --escapes no keeps them");
      return true;
    }
    if (MayBeDump() && !found_.path)
      return Fail(Code::kInvalid,
                  "{}: the backslash may be text or an escape; specify it with --escapes no or "
                  "--escapes yes",
                  Describe(any));
    if (HasBareTabs() || is_like_mysql)
      Tell(any, "backslashes are read as text; for a dump of psql or MySQL, use --escapes yes");
    return false;
  }

  /// Decides whether the word NULL means a missing value. It does in the output of `mysql --batch`,
  /// and of phpMyAdmin, which quotes everything else. It does not in files that use \N, or in
  /// tab-separated files with unescaped backslashes.
  void SettleNullWord() {
    if (!found_.null_word || found_.null_mark) return;
    if (HasBareTabs() ? dialect_.escapes || (MayBeDump() && !found_.bare_backslash)
                      : found_.quoted && !found_.bare_value) {
      dialect_.null_word = "NULL";
      Tell(found_.null_word, "NULL is read as no value; --null '' keeps it as text");
    } else {
      Tell(found_.null_word, "NULL is read as text; with --null NULL it is no value");
    }
  }

  [[nodiscard]] std::string Describe(const Place& place) const {
    return fmt::format("line {}, {}", place.line, layout_.columns.Describe(place.column));
  }
  void Tell(const Place& place, std::string_view what) {
    layout_.remarks.push_back(fmt::format("{}: {}", Describe(place), what));
  }

  TextFile& file_;
  const FileOptions& options_;
  Layout& layout_;
  Dialect& dialect_;
  // The dialect clues found by parsing the file without escapes, and with quotes unless ruled out.
  Evidence found_;
};

/// Chooses the model to import from a Django dump, which may hold several tables with overlapping
/// primary keys.
Result<void> SettleModel(TextFile& file, const FileOptions& options, Layout& layout) {
  constexpr size_t kModelsMax = 10'000;
  std::set<std::string> models;
  std::set<std::string> fitting;
  bool has_logins = false;
  TRY_VOID(ForEachRecord(file, layout.dialect, 1, [&](Record& record) -> Result<bool> {
    const Result<JsonRow> row = ParseJsonLine(record.text);
    if (!row) return true;
    if (row->writer != Writer::kDjango) return !models.empty();
    const auto has = [&row](const char* name) { return std::ranges::count(row->names, name) > 0; };
    const bool has_login = has("email") || has("username") || has("last_login");
    const bool is_user = row->model.ends_with(".user") || (has("password") && has_login);
    has_logins |= has_login;
    if (options.model.empty() ? is_user && options.kind == Kind::kUsers
                              : Folded(row->model) == Folded(options.model))
      fitting.insert(row->model);
    models.insert(row->model);
    return models.size() < kModelsMax;
  }));
  if (models.empty()) return {};
  if (models.size() == 1 && options.model.empty() && (has_logins || options.kind == Kind::kFriends))
    fitting = models;
  if (fitting.size() != 1) {
    std::string names;
    for (const std::string& model : fitting.empty() ? models : fitting)
      names += " " + Quoted(model);
    return Fail(Code::kInvalid, "the file has several Django models; set --model to one of{}",
                names);
  }
  layout.model = *fitting.begin();
  if (models.size() > 1)
    layout.remarks.push_back(
        fmt::format("objects of other models than {} are skipped; --model selects another",
                    Quoted(layout.model)));
  return {};
}

}  // namespace

Result<void> SettleDialect(TextFile& file, const FileOptions& options, Layout& layout) {
  if (layout.is_json) TRY_VOID(SettleModel(file, options, layout));
  if (!options.model.empty() && layout.model.empty())
    return Fail(Code::kInvalid, "--model applies only to the JSON of Django's dumpdata");
  if (layout.is_plain_csv) layout.dialect.null_word = options.null_word.value_or("");
  if (layout.is_json || layout.is_plain_csv) return {};
  layout.dialect.cr_ends_line = layout.has_only_cr || layout.dialect.separator != '\t';
  layout.dialect.quotes = options.quotes.value_or(true);
  return Judge(file, options, layout).Settle();
}

}  // namespace cloakroom::tables
