#include "client/cli/table/file/friend_columns.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <string>
#include <utility>

#include "client/cli/format/folded_text.h"

namespace cloakroom::tables {
namespace {

constexpr std::string_view kFirstUserWords =
    " a 1 one first small smaller low left from source src sender requester requestor inviter owner"
    " initiator follower ";
constexpr std::string_view kSecondUserWords =
    " b 2 two second big bigger large high right to target dst receiver recipient addressee invitee"
    " invited requestee requested other friend buddy contact followee followed ";
constexpr std::string_view kAnyUserWords = " id uid uuid user username member person account ";
constexpr std::string_view kSinceNames =
    " since created createdat createdon friendssince sincems date time timestamp ";
constexpr std::string_view kRowKeyNames =
    " id pk uuid no nr row rowid rownum rownumber index friendshipid relationid relationshipid"
    " requestid friendrequestid edgeid connectionid linkid friendshipno seq serial ";
constexpr std::string_view kChangeTimeNames =
    " updated updatedat updatedon modified modifiedat lastmodified ";
constexpr std::string_view kRemarkWords =
    " note notes comment comments remark remarks memo message greeting description name nickname"
    " alias email color colour score weight rank count closeness strength close favorite favourite"
    " starred v version ";
// Words and word stems which suggest that a column holds a friendship's direction, state or date.
// They are matched against both names and values.
constexpr std::string_view kMeaningWords =
    " is by in out dir way ab ba on off ok yes no true false ja nein oui non si new old open offen"
    " end ended ex ban banned both sent kind type typ tipo art role phase stage etat when year ";
constexpr std::string_view kMeaningStems[] = {
    "accept",   "acept",  "activ",    "approv",    "archiv",   "ask",      "await",
    "backward", "block",  "cancel",   "confirm",   "date",     "declin",   "delet",
    "denied",   "direc",  "estado",   "expir",     "flag",     "foe",      "follow",
    "forward",  "friend", "ignor",    "inactiv",   "inbound",  "incoming", "initiat",
    "invit",    "mutual", "outbound", "outgoing",  "pend",     "receiv",   "recipro",
    "refus",    "reject", "relation", "remov",     "request",  "revers",   "revok",
    "richtung", "since",  "stat",     "unconfirm", "unfriend", "wait",     "zustand"};

bool IsUserWord(std::string_view word) {
  return IsAmong(word, kFirstUserWords) || IsAmong(word, kSecondUserWords) ||
         IsAmong(word, kAnyUserWords);
}

/// Splits a column name into words at punctuation, digits and case changes. SQL lowercases
/// `toUserId` to `touserid`, so "user" and "id" are also split off known words.
std::vector<std::string> WordsOfName(std::string_view name) {
  std::vector<std::string> words;
  char before = ' ';
  for (const char c : name) {
    if (absl::ascii_isalnum(c)) {
      if (!absl::ascii_isalnum(before) || absl::ascii_isdigit(before) != absl::ascii_isdigit(c) ||
          (absl::ascii_islower(before) && absl::ascii_isupper(c)))
        words.emplace_back();
      words.back() += absl::ascii_tolower(c);
    }
    before = c;
  }
  for (std::string& word : words) {
    std::string_view stem = word;
    if (stem.ends_with("id")) stem.remove_suffix(2);
    if (stem.size() > 4 && stem.ends_with("user")) stem.remove_suffix(4);
    if (stem.size() > 4 && stem.starts_with("user")) stem.remove_prefix(4);
    if (IsUserWord(stem)) word = std::string(stem);
  }
  return words;
}

/// Scores a column name: negative if it suggests the sender of a friend request, positive if it
/// suggests the recipient.
int SideOf(std::string_view name) {
  constexpr int kStated = 100;
  if (name == "a" || name == "b") return name == "a" ? -kStated : kStated;
  int side = 0;
  for (const std::string& word : WordsOfName(name)) {
    // "requested_by" names the sender, while "accepted_by" counts for neither side.
    if (word == "by") return side > 0 ? -side : 0;
    side += (IsAmong(word, kSecondUserWords) ? 1 : 0) - (IsAmong(word, kFirstUserWords) ? 1 : 0);
  }
  return side;
}

/// The name of a column in its original case, unless --map has replaced it.
std::string_view Spelling(const Columns& columns, size_t i) {
  return Folded(columns.sources[i]) == columns.names[i] && columns.names[i].size() > 1
             ? columns.sources[i]
             : columns.names[i];
}

bool IsRowKey(std::string_view name) {
  return name == "#" || IsAmong(Squeezed(name), kRowKeyNames);
}

/// Whether a column is known to be unrelated to a friendship's direction, state and date.
bool CanBeDropped(std::string_view name, bool has_since) {
  if (IsRowKey(name) || (has_since && IsAmong(Squeezed(name), kChangeTimeNames))) return true;
  const std::vector<std::string> words = WordsOfName(name);
  return !words.empty() && IsAmong(words.back(), kRemarkWords) &&
         std::all_of(words.begin(), words.end() - 1, [](std::string_view word) {
           return IsUserWord(word) || IsAmong(word, " is mutual ") || IsAmong(word, kRemarkWords);
         });
}

bool SuggestsMeaning(std::string_view text) {
  const std::vector<std::string> words = WordsOfName(text);
  return words.empty() || std::ranges::any_of(words, [](std::string_view word) {
           return IsUserWord(word) || IsAmong(word, kMeaningWords) ||
                  std::ranges::any_of(kMeaningStems,
                                      [word](auto stem) { return word.starts_with(stem); });
         });
}

Result<void> AssignUsers(const std::vector<size_t>& left, Columns& columns) {
  const auto is_key = [&](size_t i) { return IsRowKey(columns.names[i]); };
  const auto is_stated = [&](size_t i) { return IsAmong(columns.names[i], " a b "); };
  const auto side = [&](size_t i) { return SideOf(Spelling(columns, i)); };
  std::vector<size_t> ids = left;
  std::erase_if(ids, [&](size_t i) { return !NamesUser(Spelling(columns, i)); });
  columns.is_sure = ids.size() >= 2 || columns.names.front() == kReasonColumn ||
                    columns.state != Columns::kNone || columns.since != Columns::kNone;
  std::erase_if(ids, is_key);
  if (std::ranges::count_if(ids, is_stated) == 2)
    std::erase_if(ids, [&](size_t i) { return !is_stated(i); });
  if (left.size() == 2) ids = left;
  if (ids.size() == 2 && side(ids[0]) > side(ids[1])) std::swap(ids[0], ids[1]);
  // The column `id` holds a user id only if no other column could, as in the header `id,friend_id`.
  if (ids.size() != 2 || is_key(ids[1]) ||
      (is_key(ids[0]) && (side(ids[1]) <= 0 || !IsUserWord(columns.names[ids[0]])))) {
    std::string names;
    for (const size_t i : left) names += (names.empty() ? "" : ", ") + Quoted(columns.sources[i]);
    return Fail(columns.is_sure ? Code::kInvalid : Code::kNotFound,
                "cannot tell which of {} are the two users. Specify them with --map COLUMN=a --map "
                "COLUMN=b, where a sends requests to b",
                names);
  }
  columns.id = ids[0];
  columns.other = ids[1];
  columns.is_id_inferred = is_key(ids[0]);
  const auto is_order = [](std::string_view word) { return IsAmong(word, " small smaller low "); };
  columns.shows_sender = side(ids[0]) != side(ids[1]) &&
                         std::ranges::none_of(WordsOfName(Spelling(columns, ids[0])), is_order);
  return {};
}

}  // namespace

bool NamesUser(std::string_view name) {
  const std::vector<std::string> words = WordsOfName(name);
  if (words.empty() || absl::ascii_isdigit(name.front())) return false;
  return words.back() == "id" || std::ranges::all_of(words, IsUserWord);
}

std::string_view FriendField(std::string_view name) {
  if (name == "-") return "-";
  if (IsAmong(Squeezed(name), " state status ")) return "state";
  if (IsAmong(Squeezed(name), kSinceNames)) return "since";
  if (!NamesUser(name)) return "";
  return SideOf(name) > 0 ? "b" : "a";
}

Result<void> AssignFriendColumns(std::vector<size_t> left, Columns& columns) {
  const auto take = [&](std::string_view field) {
    auto found = std::ranges::find_if(left, [&](size_t i) { return columns.names[i] == field; });
    if (found == left.end())
      found = std::ranges::find_if(
          left, [&](size_t i) { return FriendField(columns.names[i]) == field; });
    if (found == left.end()) return Columns::kNone;
    const size_t column = *found;
    left.erase(found);
    return column;
  };
  columns.state = take("state");
  columns.since = take("since");
  if (left.size() < 2) return Fail(Code::kNotFound, "there must be two columns of ids");
  TRY_VOID(AssignUsers(left, columns));
  std::erase_if(left, [&](size_t i) {
    return i == columns.id || i == columns.other ||
           CanBeDropped(Spelling(columns, i), columns.since != Columns::kNone);
  });
  columns.unknown = std::move(left);
  // Reject an unknown column that could hold one of the user ids, like `who` in
  // `x_id,who,friend_id`.
  const auto is_user = [&](size_t i) {
    return std::ranges::all_of(WordsOfName(Spelling(columns, i)), IsUserWord);
  };
  const bool are_users = is_user(columns.id) && is_user(columns.other);
  for (const size_t i : columns.unknown)
    if (!are_users || SuggestsMeaning(Spelling(columns, i)))
      return Fail(Code::kInvalid, "{} {}", columns.Describe(i), UnknownColumnAdvice(columns));
  return {};
}

bool SuggestsRequests(std::string_view name) {
  constexpr std::string_view kStems[] = {"request",   "invit",   "sender", "receiver", "recipient",
                                         "addressee", "pending", "follow", "block"};
  const std::string letters = Squeezed(name);
  return std::ranges::any_of(kStems, [&](auto stem) { return letters.find(stem) != letters.npos; });
}

bool MayChangeFriendship(std::string_view value) {
  constexpr int kYearDigits = 4;
  if (value.empty() || value.starts_with("0.")) return false;
  if (std::ranges::none_of(value.substr(1), absl::ascii_isalpha) ||
      std::ranges::count_if(value, absl::ascii_isdigit) >= kYearDigits)
    return true;
  const bool is_prose = std::ranges::count(value, ' ') > 1 && !value.starts_with('{');
  return !is_prose && SuggestsMeaning(value);
}

std::string UnknownColumnAdvice(const Columns& columns) {
  std::string advice =
      "may change the direction, state or date of a row. Map it to a, b, state or since, or "
      "filter the rows by it and then leave it out with";
  for (const size_t i : columns.unknown) advice += " " + MapOption(columns.sources[i], "-");
  return advice;
}

}  // namespace cloakroom::tables
