#include "store/rows/folding.h"

#include <absl/strings/ascii.h>
#include <utf8proc.h>
#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <iterator>
#include <vector>
#include "store/base/check.h"
#include "store/rows/unicode_15.h"

namespace cloakroom {
namespace {

bool IsAsciiText(std::string_view text) { return std::ranges::all_of(text, absl::ascii_isascii); }

constexpr int kFoldOptions =
    UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE;

/// Sorts each run of combining marks by combining class. utf8proc_map would take quadratic time.
void OrderMarks(std::vector<int32_t>& codes) {
  // While sorting, the combining class is stored above the code point.
  constexpr int kCodeBits = 21;
  const auto class_of = [](int32_t code) { return code >> kCodeBits; };
  for (int32_t& code : codes) code |= utf8proc_get_property(code)->combining_class << kCodeBits;
  for (auto end = codes.begin(); end != codes.end();) {
    const auto begin = std::find_if(end, codes.end(), class_of);
    end = std::find_if_not(begin, codes.end(), class_of);
    if (!std::ranges::is_sorted(begin, end, {}, class_of))
      std::ranges::stable_sort(begin, end, {}, class_of);
    for (auto mark = begin; mark != end; ++mark) *mark &= (1 << kCodeBits) - 1;
  }
}

/// Returns the same code points or error as utf8proc_map would.
tl::expected<std::u32string, utf8proc_ssize_t> FoldWith(int more_options, std::string_view text) {
  const auto options = static_cast<utf8proc_option_t>(kFoldOptions | more_options);
  std::vector<int32_t> codes;
  codes.reserve(text.size());
  // No Unicode character decomposes into over 18 code points.
  std::array<int32_t, 32> decomposed{};
  while (!text.empty()) {
    utf8proc_int32_t code = 0;
    const auto read = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                       std::ssize(text), &code);
    if (read < 0) return tl::unexpected(read);
    text.remove_prefix(static_cast<size_t>(read));
    int unused_class = 0;
    const auto count = utf8proc_decompose_char(code, decomposed.data(), std::ssize(decomposed),
                                               options, &unused_class);
    if (count < 0) return tl::unexpected(count);
    CHECK(count <= std::ssize(decomposed));
    codes.insert(codes.end(), decomposed.begin(), decomposed.begin() + count);
  }
  OrderMarks(codes);
  const auto size = utf8proc_normalize_utf32(codes.data(), std::ssize(codes), options);
  if (size < 0) return tl::unexpected(size);
  return std::u32string(codes.begin(), codes.begin() + size);
}

bool IsInUnicode15(int32_t code) {
  return (std::ranges::upper_bound(kUnicode15Bounds, code) - std::begin(kUnicode15Bounds)) % 2 == 1;
}

/// Folds `text` as FoldText would in a build that uses Unicode 15.0.
std::optional<std::string> FoldAsUnicode15(std::string_view text) {
  std::string folded;
  size_t known = 0;  // the length of the prefix of `text` that has only Unicode 15.0 characters
  while (known < text.size()) {
    utf8proc_int32_t code = 0;
    const std::string_view rest = text.substr(known);
    const auto read = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(rest.data()),
                                       std::ssize(rest), &code);
    if (read < 0) return std::nullopt;
    const auto size = static_cast<size_t>(read);
    if (IsInUnicode15(code)) {
      known += size;
      continue;
    }
    folded.append(FoldText(text.substr(0, known)).value_or("")).append(rest.substr(0, size));
    text = rest.substr(size);
    known = 0;
  }
  return folded + FoldText(text).value_or("");
}

}  // namespace

std::optional<std::u32string> FoldToCodePoints(std::string_view text) {
  if (IsAsciiText(text)) {
    const std::string lower = absl::AsciiStrToLower({text.data(), text.size()});
    return std::u32string(lower.begin(), lower.end());
  }
  auto folded = FoldWith(0, text);
  return folded ? std::optional(*std::move(folded)) : std::nullopt;
}

std::optional<std::string> FoldText(std::string_view text) {
  if (IsAsciiText(text)) return absl::AsciiStrToLower({text.data(), text.size()});
  const auto codes = FoldWith(0, text);
  if (!codes) return std::nullopt;
  std::string folded;
  for (const char32_t code : *codes)
    boost::locale::utf::utf_traits<char>::encode(code, std::back_inserter(folded));
  return folded;
}

bool HasUnknownFolding(std::string_view field, std::string_view value) {
  if (!IsFoldedField(field) || IsAsciiText(value)) return false;
  const auto folded = FoldWith(UTF8PROC_REJECTNA, value);
  return !folded && folded.error() == UTF8PROC_ERROR_NOTASSIGNED;
}

Result<void> CheckPortable(std::string_view field, std::string_view value) {
  if (!IsFoldedField(field) || IsAsciiText(value)) return {};
  if (HasUnknownFolding(field, value))
    return Fail(Code::kInvalid, "{} has a character that Unicode has not assigned", field);
  if (FoldText(value) != FoldAsUnicode15(value))
    return Fail(Code::kInvalid, "{} has a character that Unicode 15.0 cannot fold", field);
  return {};
}

}  // namespace cloakroom
