// Any user agent yields a short name that is valid UTF-8, and has nothing that a terminal obeys.

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "store/base/text/device_name.h"
#include "store/base/text/utf8.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  const std::string name = DeviceName({reinterpret_cast<const char*>(data), size});
  CHECK(!name.empty() && name.size() <= kDeviceNameBytesMax);
  std::string printable;
  AppendPrintable(printable, name);
  CHECK(printable == name);
  return 0;
}
