#include <cstdint>

#include "store/base/coding.h"
#include "store/rdb/compact_form.h"
#include "store/rdb/compact_integer.h"

namespace cloakroom {
namespace {

constexpr size_t kIntsetHeadBytes = 8;

}  // namespace

Result<void> ForEachInIntset(std::string_view compact, CompactVisit visit) {
  if (compact.size() < kIntsetHeadBytes)
    return Fail(Code::kInvalid, "byte 0 of the intset: expected {} bytes, not {}", kIntsetHeadBytes,
                compact.size());
  const uint64_t width = LoadInt<uint32_t>(compact.data());
  const uint64_t count = LoadInt<uint32_t>(compact.data() + 4);
  if (width != 2 && width != 4 && width != 8)
    return Fail(Code::kInvalid, "byte 0 of the intset: expected a width of 2, 4 or 8, not {}",
                width);
  if (count == 0 || count * width != compact.size() - kIntsetHeadBytes)
    return Fail(Code::kInvalid, "byte 4 of the intset: expected a count of {}, not {}",
                (compact.size() - kIntsetHeadBytes) / width, count);
  int64_t before = 0;
  for (size_t at = kIntsetHeadBytes; at < compact.size(); at += width) {
    const int64_t number = LoadSigned(compact.substr(at, width));
    if (at > kIntsetHeadBytes && number <= before)
      return Fail(Code::kInvalid, "byte {} of the intset: expected more than {}, not {}", at,
                  before, number);
    if (!VisitInteger(visit, number)) return {};
    before = number;
  }
  return {};
}

}  // namespace cloakroom
