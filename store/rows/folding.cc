#include "store/rows/folding.h"

#include <absl/strings/ascii.h>
#include <utf8proc.h>
#include <algorithm>
#include <cstdlib>
#include <memory>
#include "store/rows/unicode_15.h"

namespace cloakroom {
namespace {

bool IsAsciiText(std::string_view text) { return std::ranges::all_of(text, absl::ascii_isascii); }

/// The error is that of utf8proc_map.
tl::expected<std::string, utf8proc_ssize_t> FoldWith(int options, std::string_view text) {
  options |=
      UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE;
  utf8proc_uint8_t* mapped = nullptr;
  const utf8proc_ssize_t size =
      utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text),
                   &mapped, static_cast<utf8proc_option_t>(options));
  const std::unique_ptr<utf8proc_uint8_t, decltype(&std::free)> owner(mapped, std::free);
  if (size < 0) return tl::unexpected(size);
  return std::string(reinterpret_cast<const char*>(mapped), static_cast<size_t>(size));
}

bool IsInUnicode15(int32_t code) {
  return (std::ranges::upper_bound(kUnicode15Bounds, code) - std::begin(kUnicode15Bounds)) % 2 == 1;
}

/// What FoldText returns in a build with Unicode 15.0.
std::optional<std::string> FoldAsUnicode15(std::string_view text) {
  std::string folded;
  size_t known = 0;  // the bytes at the start of `text` whose characters are in 15.0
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

std::optional<std::string> FoldText(std::string_view text) {
  if (IsAsciiText(text)) return absl::AsciiStrToLower({text.data(), text.size()});
  auto folded = FoldWith(0, text);
  return folded ? std::optional(*std::move(folded)) : std::nullopt;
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
