// Any bytes are a greeting or are refused. A greeting that was accepted can be written and read
// again, unless it is of version 1, which no node of this release writes.

#include <cstdint>
#include <string_view>

#include "redis_compat/connections/client_greeting.h"
#include "store/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  const auto greeting = cloakroom::DecodeGreeting(bytes);
  if (!greeting || greeting->shard == cloakroom::kNoShard) return 0;
  CHECK(cloakroom::DecodeGreeting(cloakroom::EncodeGreeting(*greeting)) == greeting);
  return 0;
}
