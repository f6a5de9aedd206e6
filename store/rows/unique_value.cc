#include "store/rows/unique_value.h"

#include <absl/strings/ascii.h>

#include <string>

#include "store/base/coding.h"
#include "store/base/sha256.h"
#include "store/rows/folding.h"

namespace cloakroom {
namespace {

constexpr size_t kIndexHashBytes = 16;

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
  std::optional<std::string> folded;
  if (IsFoldedField(field)) {
    folded = FoldText(value);
    if (!folded) return Fail(Code::kInvalid, "{} is not valid UTF-8", field);
    absl::StripAsciiWhitespace(&*folded);
    value = *folded;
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
