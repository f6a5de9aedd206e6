#include "redis_compat/server/client_greeting.h"

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr uint8_t kGreetingVersion = 1;
constexpr uint8_t kNoTouchBit = 1;
constexpr uint8_t kHasWrittenBit = 2;
constexpr uint8_t kNoEvictBit = 4;

}  // namespace

std::string EncodeGreeting(const ClientGreeting& greeting) {
  std::string out;
  AppendInt(out, kGreetingVersion);
  AppendSized(out, greeting.user);
  AppendVarint(out, greeting.db);
  AppendInt(out, static_cast<uint8_t>(greeting.protocol));
  AppendInt(out, static_cast<uint8_t>((greeting.no_touch ? kNoTouchBit : 0) |
                                      (greeting.has_written ? kHasWrittenBit : 0) |
                                      (greeting.no_evict ? kNoEvictBit : 0)));
  AppendSized(out, greeting.address);
  AppendSized(out, greeting.name);
  return out;
}

std::optional<ClientGreeting> DecodeGreeting(std::string_view bytes) {
  ByteReader reader(bytes);
  ClientGreeting greeting;
  if (reader.Int<uint8_t>() != kGreetingVersion) return std::nullopt;
  greeting.user = reader.Sized();
  const uint64_t db = reader.Varint();
  greeting.db = static_cast<uint32_t>(db);
  greeting.protocol = reader.Int<uint8_t>();
  const auto bits = reader.Int<uint8_t>();
  greeting.no_touch = (bits & kNoTouchBit) != 0;
  greeting.has_written = (bits & kHasWrittenBit) != 0;
  greeting.no_evict = (bits & kNoEvictBit) != 0;
  greeting.address = reader.Sized();
  greeting.name = reader.Sized();
  const bool valid = reader.ok() && reader.left() == 0 && db <= INT32_MAX &&
                     !greeting.user.empty() && (greeting.protocol == 2 || greeting.protocol == 3);
  return valid ? std::optional(std::move(greeting)) : std::nullopt;
}

}  // namespace cloakroom
