#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "store/persistence/clock_file.h"
#include "store/replication/protocol/messages.h"

// Decodes any bytes as a message of a peer, or as the file `clock`. What was decoded must be the
// same after it is encoded and decoded again. The first byte chooses the kind.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const auto payload = [](const std::string& message) {
    MessageReader reader(uint64_t{1} << 30);
    reader.Append(message);
    return std::string((**reader.Next()).payload);
  };
  std::string written;
  switch (data[0] % 6) {
    case 0:
      if (const auto heartbeat = DecodeHeartbeat(input)) {
        AppendHeartbeat(written, *heartbeat);
        const auto again = DecodeHeartbeat(payload(written));
        CHECK(again && again->offsets == heartbeat->offsets && again->now_ms == heartbeat->now_ms);
      }
      break;
    case 1:
      if (const auto kept = DecodeClock(input)) {
        const auto again = DecodeClock(EncodeClock(*kept));
        CHECK(again && again->offsets == kept->offsets &&
              again->boot_offset_us == kept->boot_offset_us);
      }
      break;
    case 2:
      if (const auto hello = DecodeHello(input)) {
        AppendHello(written, *hello);
        const auto again = DecodeHello(payload(written));
        CHECK(again && again->lineage == hello->lineage && again->last == hello->last);
      }
      break;
    case 3:
      static_cast<void>(DecodeWelcome(input));
      static_cast<void>(DecodeLost(input));
      break;
    case 4:
      static_cast<void>(DecodeTakeOver(input));
      break;
    default:
      MessageReader reader(1 << 20);
      reader.Append(input);
      while (reader.Next().value_or(std::nullopt)) {
      }
  }
  return 0;
}
