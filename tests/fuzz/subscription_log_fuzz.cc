// Fuzzes the subscription log that nodes exchange. No received page may make the subscription table
// exceed its memory limit, and no request may read past the end of the log.

#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/cluster/subscription_log.h"
#include "store/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr size_t kBytesMax = 4096;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  cloakroom::SubscriptionTable table(cloakroom::KeyedHash{1});
  cloakroom::ByteReader page(bytes);
  static_cast<void>(table.ReadPage(page, kBytesMax));
  static_cast<void>(table.ReceiversOf("news", /*sharded=*/false));
  CHECK(table.memory_bytes() <= kBytesMax);

  cloakroom::SubscriptionLog log(5);
  log.Append(cloakroom::Topic::kChannel, bytes, 1);
  cloakroom::ByteReader request(bytes);
  std::string answer;
  log.WritePage(log.ReadPosition(request), answer);
  return 0;
}
