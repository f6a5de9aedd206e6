#include "store/rows/unique_value.h"

#include <absl/strings/ascii.h>
#include <utf8proc.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <string>

#include "store/base/coding.h"
#include "store/base/sha256.h"

namespace cloakroom {
namespace {

constexpr size_t kIndexHashBytes = 16;

bool IsFoldedField(std::string_view field) { return field == "email" || field == "username"; }

/// Unicode's NFKC case folding. Unassigned characters are refused, because a later version of
/// Unicode might fold them, and their index entries would be lost.
Result<std::string> Folded(std::string_view field, std::string_view value) {
  if (std::ranges::all_of(value, absl::ascii_isascii))
    return absl::AsciiStrToLower({value.data(), value.size()});
  constexpr int kOptions =
      UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE;
  const auto* const bytes = reinterpret_cast<const utf8proc_uint8_t*>(value.data());
  utf8proc_uint8_t* mapped = nullptr;
  const utf8proc_ssize_t size =
      utf8proc_map(bytes, static_cast<utf8proc_ssize_t>(value.size()), &mapped,
                   static_cast<utf8proc_option_t>(kOptions | UTF8PROC_REJECTNA));
  const std::unique_ptr<utf8proc_uint8_t, decltype(&std::free)> owner(mapped, std::free);
  if (size == UTF8PROC_ERROR_NOTASSIGNED)
    return Fail(Code::kInvalid, "{} has a character that Unicode has not assigned", field);
  if (size < 0) return Fail(Code::kInvalid, "{} is not valid UTF-8", field);
  return std::string(reinterpret_cast<const char*>(mapped), static_cast<size_t>(size));
}

}  // namespace

bool IsUniqueField(std::string_view field) {
  return IsFoldedField(field) || field.starts_with(kUniquePrefix);
}

Result<std::optional<RowKey>> IndexKey(std::string_view ns, std::string_view field,
                                       std::string_view value) {
  if (!IsUniqueField(field))
    return Fail(Code::kInvalid,
                "the field is not unique, must be email, username or begin with '{}'",
                kUniquePrefix);
  if (value.size() > kUniqueValueBytesMax)
    return Fail(Code::kOutOfRange, "the value of {:.64} has {} bytes, must be at most {}", field,
                value.size(), kUniqueValueBytesMax);
  std::string folded;
  if (IsFoldedField(field)) {
    TRY(folded, Folded(field, value));
    absl::StripAsciiWhitespace(&folded);
    value = folded;
  }
  if (value.empty()) return std::nullopt;
  std::string hashed;
  hashed.reserve(ns.size() + field.size() + value.size() + 2 * kVarintBytesMax);
  AppendSized(hashed, ns);
  AppendSized(hashed, field);
  hashed += value;
  const Sha256Hash hash = Sha256(hashed);
  const std::string_view cut(reinterpret_cast<const char*>(hash.data()), kIndexHashBytes);
  return RowKey::In(kUniqueDb, LoadInt<uint16_t>(cut.data()) % kSlotCount, cut);
}

}  // namespace cloakroom
