#include "redis_compat/modules/rows/user_filter.h"

#include <absl/strings/ascii.h>
#include <algorithm>
#include <boost/locale/utf.hpp>
#include <utility>

#include "store/base/text/utf8.h"
#include "store/rows/folding.h"

namespace cloakroom {
namespace {

constexpr size_t kMatchClausesMax = 8;
constexpr size_t kMatchPatternBytesMax = 1024;

/// Decodes `text`, which must be valid UTF-8, into code points.
std::u32string CodePointsOf(std::string_view text) {
  std::u32string code_points;
  for (const char* next = text.begin(); next != text.end();)
    code_points.push_back(boost::locale::utf::utf_traits<char>::decode(next, text.end()));
  return code_points;
}

/// Case-folds `text` and trims surrounding whitespace. Returns nullopt if it is not valid UTF-8.
std::optional<std::u32string> FoldAndTrim(std::string_view text) {
  constexpr std::u32string_view kSpaces = U" \t\n\v\f\r";
  std::optional<std::u32string> folded = FoldToCodePoints(text);
  if (!folded) return folded;
  folded->erase(folded->find_last_not_of(kSpaces) + 1);
  folded->erase(0, folded->find_first_not_of(kSpaces));
  return folded;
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

Result<UserFilter> UserFilter::Parse(std::span<const std::string_view> args, bool folds_all) {
  if (args.size() / 3 > kMatchClausesMax)
    return Fail(Code::kOutOfRange, "MATCH is given {} times, must be at most {}", args.size() / 3,
                kMatchClausesMax);
  UserFilter filter;
  for (; !args.empty(); args = args.subspan(3)) {
    const std::string_view field = args[1];
    const std::string_view pattern = args[2];
    if (pattern.size() > kMatchPatternBytesMax)
      return Fail(Code::kOutOfRange, "the pattern has {} bytes, must be at most {}", pattern.size(),
                  kMatchPatternBytesMax);
    const bool folds = folds_all || IsFoldedField(field);
    if (folds && !IsUtf8(pattern)) return Fail(Code::kInvalid, "the pattern is not valid UTF-8");
    Clause clause{std::string(field), folds, folds ? FoldPattern(pattern) : std::string(pattern)};
    clause.of_bytes = Glob(clause.pattern);
    if (folds) clause.of_code_points = Glob(CodePointsOf(clause.pattern));
    TRY_VOID(clause.of_code_points.CheckCost());  // case folding can lengthen the pattern
    filter.clauses_.push_back(std::move(clause));
  }
  std::ranges::sort(filter.clauses_, {}, &Clause::field);
  return filter;
}

bool UserFilter::Clause::Matches(std::string_view value,
                                 const std::optional<std::u32string>& folded) const {
  if (folded ? folded->empty() : value.empty())
    return pattern.find_first_not_of('*') == pattern.npos;
  if (folded) return of_code_points.Matches(*folded);
  if (folds) return of_bytes.Matches(absl::AsciiStrToLower({value.data(), value.size()}));
  return of_bytes.Matches(value);
}

std::optional<bool> UserFilter::Step(std::string_view id, const UserRow& row, size_t& work_ns) {
  constexpr size_t kFieldNs = 5;
  constexpr size_t kFoldNs = 30;  // estimated cost per input byte and per folded character
  constexpr size_t kMatchNs = 3;  // estimated cost per step of glob matching
  if (clauses_.empty()) return true;
  const Clause& clause = clauses_[next_];
  std::optional<std::string_view> value = row.ValueOf(clause.field);
  if (!value && clause.field == "id") value = id;
  work_ns += kFieldNs * row.size();
  if (!std::exchange(has_folded_, true)) {
    folded_ = value && clause.folds ? FoldAndTrim(*value) : std::nullopt;
    if (value && clause.folds) {
      work_ns += kFoldNs * (value->size() + (folded_ ? folded_->size() : 0));
      return std::nullopt;
    }
  }
  if (folded_)
    work_ns += kMatchNs * clause.of_code_points.cost() * folded_->size();
  else if (value)
    work_ns += kMatchNs * clause.of_bytes.cost() * value->size();
  const bool matches = value && clause.Matches(*value, folded_);
  next_ = matches ? 0 : (next_ + 1) % clauses_.size();
  has_folded_ = next_ != 0 && clauses_[next_].field == clause.field;
  return next_ == 0 ? std::optional(matches) : std::nullopt;
}

size_t UserFilter::Cost() const {
  size_t cost = 1;
  for (const Clause& clause : clauses_) cost += 2 + clause.pattern.size() / 4;
  return cost;
}

}  // namespace cloakroom
