#include "client/cli/table/columns.h"

#include <absl/strings/ascii.h>
#include <utf8proc.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "client/cli/table/splitter.h"
#include "store/base/utf8.h"

namespace cloakroom::tables {
namespace {

// Lists of words, each between spaces.
constexpr std::string_view kFirstUserWords =
    " a 1 one first small smaller low left from source src sender requester inviter owner ";
constexpr std::string_view kSecondUserWords =
    " b 2 two second big bigger large high right to target dst receiver recipient addressee invitee"
    " requestee requested other friend friendid buddy contact ";
constexpr std::string_view kAnyUserWords =
    " id uid uuid user userid username member person account ";
constexpr std::string_view kOtherSinceNames =
    " created created_at createdat friends_since since_ms date time timestamp ";

bool IsAmong(std::string_view word, std::string_view list) {
  return word.find(' ') == word.npos && list.find(fmt::format(" {} ", word)) != list.npos;
}

/// The runs of letters and those of digits.
std::vector<std::string> WordsOfName(std::string_view name) {
  std::vector<std::string> words;
  char before = ' ';
  for (const char c : name) {
    const bool is_part = absl::ascii_isalnum(c);
    if (is_part &&
        (!absl::ascii_isalnum(before) || absl::ascii_isdigit(before) != absl::ascii_isdigit(c)))
      words.emplace_back();
    if (is_part) words.back() += c;
    before = c;
  }
  return words;
}

bool NamesUser(std::string_view name) {
  const std::vector<std::string> words = WordsOfName(name);
  if (words.empty() || absl::ascii_isdigit(name.front())) return false;
  return words.back() == "id" || std::ranges::all_of(words, [](const std::string& word) {
           return IsAmong(word, kFirstUserWords) || IsAmong(word, kSecondUserWords) ||
                  IsAmong(word, kAnyUserWords);
         });
}

/// Below 0 for a name of the user who asks, above 0 for one of the user who is asked.
int SideOf(std::string_view name) {
  int side = 0;
  for (const std::string& word : WordsOfName(name))
    side += (IsAmong(word, kSecondUserWords) ? 1 : 0) - (IsAmong(word, kFirstUserWords) ? 1 : 0);
  return side;
}

/// Gives the columns `left` their parts in a friendship.
Result<void> AssignFriendColumns(std::vector<size_t> left, Columns& columns) {
  const auto take = [&](std::string_view list) {
    const auto found =
        std::ranges::find_if(left, [&](size_t i) { return IsAmong(columns.names[i], list); });
    if (found == left.end()) return Columns::kNone;
    const size_t column = *found;
    left.erase(found);
    return column;
  };
  columns.state = take(" state ");
  if (columns.state == Columns::kNone) columns.state = take(" status ");
  columns.since = take(" since ");
  if (columns.since == Columns::kNone) columns.since = take(kOtherSinceNames);
  if (left.size() < 2) return Fail(Code::kNotFound, "there must be two columns of ids");

  std::vector<size_t> ids = left;
  std::erase_if(ids, [&](size_t i) { return !NamesUser(columns.names[i]); });
  // Beside two others, `id` is the number of the row.
  if (ids.size() > 2) std::erase_if(ids, [&](size_t i) { return columns.names[i] == "id"; });
  columns.is_sure = ids.size() == 2 || columns.names.front() == kReasonColumn ||
                    columns.state != Columns::kNone || columns.since != Columns::kNone;
  if (left.size() == 2) ids = left;
  if (ids.size() != 2)
    return Fail(ids.size() > 2 ? Code::kInvalid : Code::kNotFound,
                "which two columns are the ids? Say it with --header-line and --columns, such as "
                "--columns=-,a,b,since");
  if (SideOf(columns.names[ids[0]]) > SideOf(columns.names[ids[1]])) std::swap(ids[0], ids[1]);
  columns.id = ids[0];
  columns.other = ids[1];
  std::erase_if(left, [&](size_t i) { return i == columns.id || i == columns.other; });
  columns.unused = std::move(left);
  return {};
}

/// The name of a column, as the server is to have it. What makes a field unique is in lower case.
std::string NameOfColumn(std::string_view written, const FileOptions& options) {
  constexpr std::string_view kUnique = "unique:";
  std::string folded = Folded(written);
  if (!options.keeps_case || options.kind == Kind::kFriends ||
      IsAmong(folded, " id email username "))
    return folded;
  std::string name(Trimmed(written));
  if (folded.starts_with(kUnique)) name.replace(0, kUnique.size(), kUnique);
  return name;
}

}  // namespace

std::string Columns::Describe(size_t column) const {
  std::string text = fmt::format("column {}", column + 1);
  if (column >= names.size() || names[column].empty()) return text;
  text += " (";
  AppendPrintable(text, std::string_view(names[column]).substr(0, 64));
  return text + ")";
}

std::string Folded(std::string_view text) {
  std::string folded;
  for (text = Trimmed(text); !text.empty();) {
    const size_t size = absl::ascii_isascii(text.front()) ? 1 : CharacterBytes(text);
    if (size <= 1) {
      folded += absl::ascii_tolower(text.front());
    } else {
      utf8proc_int32_t code = 0;
      utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                       static_cast<utf8proc_ssize_t>(size), &code);
      std::array<utf8proc_uint8_t, 4> bytes{};
      const auto count = utf8proc_encode_char(utf8proc_tolower(code), bytes.data());
      folded.append(bytes.begin(), bytes.begin() + count);
    }
    text.remove_prefix(std::max<size_t>(size, 1));
  }
  return folded;
}

std::string Quoted(std::string_view text) {
  constexpr size_t kShownBytes = 64;
  std::string quoted = "'";
  AppendPrintable(quoted, text.substr(0, kShownBytes));
  return quoted + (text.size() > kShownBytes ? "...'" : "'");
}

Result<Columns> ReadColumns(std::vector<std::string> names, const FileOptions& options) {
  Columns columns;
  for (std::string& name : names) name = NameOfColumn(name, options);
  while (!names.empty() && names.back().empty()) names.pop_back();
  columns.names = std::move(names);
  std::vector<size_t> named;
  for (size_t i = 0; i < columns.names.size(); ++i) {
    const std::string& name = columns.names[i];
    if (!name.empty() && name != "-" && name != kReasonColumn) named.push_back(i);
  }
  if (options.kind == Kind::kFriends) {
    TRY_VOID(AssignFriendColumns(named, columns));
  } else {
    for (const size_t i : named)
      if (columns.names[i] == "id")
        columns.id = i;
      else
        columns.fields.push_back(i);
    if (columns.id == Columns::kNone) return Fail(Code::kNotFound, "there must be a column `id`");
  }
  std::map<std::string_view, size_t> seen;
  for (const size_t i : named) {
    if (!IsUtf8(columns.names[i]))
      return Fail(Code::kInvalid, "the name of column {} is not valid text; try --encoding", i + 1);
    if (const auto [first, is_new] = seen.emplace(columns.names[i], i); !is_new)
      return Fail(Code::kInvalid, "{} has the name of column {}", columns.Describe(i),
                  first->second + 1);
  }
  return columns;
}

}  // namespace cloakroom::tables
