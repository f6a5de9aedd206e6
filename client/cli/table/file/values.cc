#include "client/cli/table/file/values.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <initializer_list>
#include <string>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/columns.h"
#include "client/cli/table/file/splitter.h"
#include "store/base/number.h"

namespace cloakroom::tables {
namespace {

bool IsOneOf(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

bool IsDigits(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, absl::ascii_isdigit);
}

/// Whether `text` is in scientific notation, such as 1.2E+15, 1,2E+15, 1e+15 or 1.2e15. 12e34 does
/// not count, because it may be hexadecimal.
bool IsScientific(std::string_view text) {
  const size_t e = text.find_first_of("eE");
  if (e == text.npos) return false;
  const size_t point = std::min(text.find_first_of(".,"), e);
  const bool has_sign = text.substr(e + 1, 1) == "+" || text.substr(e + 1, 1) == "-";
  return IsDigits(text.substr(0, point)) && IsDigits(text.substr(e + (has_sign ? 2 : 1))) &&
         (point == e ? has_sign : IsDigits(text.substr(point + 1, e - point - 1)));
}

/// Whether `text` is a whole number with a zero fraction, such as 12.0 or 12,00.
bool HasZeroFraction(std::string_view text) {
  const size_t point = text.find_first_of(".,");
  return point != text.npos && point + 1 < text.size() && IsDigits(text.substr(0, point)) &&
         text.find_first_not_of('0', point + 1) == text.npos;
}

/// Whether `text` has thousands separators, as in 1,234 or 1.234.567. Spaces and apostrophes also
/// count.
bool HasThousands(std::string_view text) {
  const size_t first = text.find_first_not_of("0123456789");
  if (first == 0 || first > 3) return false;
  text.remove_prefix(first);
  for (const std::string_view mark : {",", ".", " ", "'", "\xC2\xA0", "\xE2\x80\xAF"}) {
    std::string_view rest = text;
    while (rest.starts_with(mark) && rest.size() >= mark.size() + 3 &&
           IsDigits(rest.substr(mark.size(), 3)))
      rest.remove_prefix(mark.size() + 3);
    if (rest.empty()) return true;
  }
  return false;
}

}  // namespace

std::string_view NameOf(State state) {
  return state == State::kFriends ? "friends" : state == State::kSent ? "sent" : "received";
}

std::optional<State> ParseState(std::string_view text) {
  const std::string word = Folded(text);
  if (IsOneOf(word, {"friends", "friend", "accepted", "confirmed"})) return State::kFriends;
  if (IsOneOf(word, {"sent", "pending", "requested", "asked"})) return State::kSent;
  if (word == "received") return State::kReceived;
  return std::nullopt;
}

bool LooksLikeId(std::string_view text) {
  text = Stripped(text);
  const auto is_of_uuid = [](char c) { return absl::ascii_isxdigit(c) || c == '-'; };
  return IsDigits(text) || (text.size() >= 24 && std::ranges::all_of(text, is_of_uuid));
}

int64_t SequenceValueOf(std::string_view id) {
  constexpr int64_t kSequenceMax = (int64_t{1} << 53) - 1;
  int64_t value = 0;
  return ParseInteger(id, value) && value > 0 && value <= kSequenceMax ? value : 0;
}

std::string_view WhyIdLooksDamaged(std::string_view id, bool among_numbers) {
  if (IsDigits(id)) return "";
  if (IsScientific(id)) return "is a number that a spreadsheet has rounded";
  if (HasZeroFraction(id) || HasThousands(id))
    return "is a number that a spreadsheet has formatted";
  if (id.starts_with('#') &&
      (id.ends_with('!') || id.ends_with('?') || id.ends_with("##") || id == "#N/A"))
    return "is a spreadsheet error";
  if (among_numbers && IsOneOf(Folded(id), {"null", "none", "nan", "n/a", "na", "inf", "infinity",
                                            "-", "total", "totals", "sum", "grand total"}))
    return "does not look like an id: the other ids are numbers";
  return "";
}

}  // namespace cloakroom::tables
