// Any pattern is accepted, or refused with a message. A name has a time only if the pattern gives
// that name to that time, because KEEP deletes the files that are recognised.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "store/base/check.h"
#include "store/base/text/dated_name.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const size_t end = std::min(text.find('\n'), size);
  const Result<DatedName> pattern = DatedName::Parse(text.substr(0, end));
  if (!pattern) {
    CHECK(!pattern.error().message.empty());
    return 0;
  }
  const std::string_view name = text.substr(std::min(end + 1, size));
  if (const std::optional<TimeMs> time = pattern->TimeOf(name)) CHECK(pattern->At(*time) == name);
  constexpr TimeMs kNow = 1'798'678'805'999;
  const std::optional<TimeMs> read = pattern->TimeOf(pattern->At(kNow));
  CHECK(read && *read <= kNow);
  return 0;
}
