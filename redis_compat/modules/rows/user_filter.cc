#include "redis_compat/modules/rows/user_filter.h"

#include <absl/strings/ascii.h>
#include <algorithm>
#include <boost/locale/utf.hpp>

#include "store/base/glob.h"
#include "store/base/utf8.h"
#include "store/rows/folding.h"

namespace cloakroom {
namespace {

constexpr size_t kMatchClausesMax = 8;
constexpr size_t kMatchPatternBytesMax = 1024;

/// Precondition: `text` is valid UTF-8.
std::u32string CodePointsOf(std::string_view text) {
  std::u32string code_points;
  for (const char* next = text.begin(); next != text.end();)
    code_points.push_back(boost::locale::utf::utf_traits<char>::decode(next, text.end()));
  return code_points;
}

/// Folds the text between the operators of a glob. A character that folds to an operator, such as
/// the full-width asterisk, stays literal.
std::string FoldPattern(std::string_view pattern) {
  constexpr std::string_view kOperators = "*?[]^-\\";
  std::string folded;
  std::string literal;
  const auto flush = [&] {
    for (const char c : FoldText(literal).value_or("")) {
      if (kOperators.find(c) != kOperators.npos) folded += '\\';
      folded += c;
    }
    literal.clear();
  };
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '\\' && i + 1 < pattern.size()) {
      literal += pattern[++i];
    } else if (kOperators.find(pattern[i]) == kOperators.npos) {
      literal += pattern[i];
    } else {
      flush();
      folded += pattern[i];
    }
  }
  flush();
  absl::StripAsciiWhitespace(&folded);
  return folded;
}

}  // namespace

Result<UserFilter> UserFilter::Parse(std::span<const std::string_view> words, bool folds_all) {
  if (words.size() / 3 > kMatchClausesMax)
    return Fail(Code::kOutOfRange, "MATCH is given {} times, must be at most {}", words.size() / 3,
                kMatchClausesMax);
  UserFilter filter;
  for (; !words.empty(); words = words.subspan(3)) {
    const std::string_view field = words[1];
    const std::string_view pattern = words[2];
    if (pattern.size() > kMatchPatternBytesMax)
      return Fail(Code::kOutOfRange, "the pattern has {} bytes, must be at most {}", pattern.size(),
                  kMatchPatternBytesMax);
    const bool folds = folds_all || IsFoldedField(field);
    if (folds && !IsUtf8(pattern)) return Fail(Code::kInvalid, "the pattern is not valid UTF-8");
    Clause clause{field, folds, folds ? FoldPattern(pattern) : std::string(pattern)};
    if (folds && pattern.find_first_of("?[") != pattern.npos)
      clause.code_points = CodePointsOf(clause.pattern);
    filter.clauses_.push_back(std::move(clause));
  }
  return filter;
}

bool UserFilter::Clause::Matches(std::string_view value) const {
  std::optional<std::string> folded = folds ? FoldText(value) : std::nullopt;
  if (folded) {
    absl::StripAsciiWhitespace(&*folded);
    value = *folded;
  }
  if (value.empty()) return pattern.find_first_not_of('*') == pattern.npos;
  if (folded && !code_points.empty()) return Glob(code_points).Matches(CodePointsOf(value));
  if (folds) return Glob(pattern).Matches(absl::AsciiStrToLower({value.data(), value.size()}));
  return Glob(pattern).Matches(value);
}

bool UserFilter::Passes(std::string_view id, const UserRow& row) const {
  return clauses_.empty() || std::ranges::any_of(clauses_, [&](const Clause& clause) {
           const std::optional<std::string_view> value = row.ValueOf(clause.field);
           return value ? clause.Matches(*value) : clause.field == "id" && clause.Matches(id);
         });
}

size_t UserFilter::Cost() const {
  size_t cost = 1;
  for (const Clause& clause : clauses_) cost += 2 + clause.pattern.size() / 4;
  return cost;
}

}  // namespace cloakroom
