#include "redis_compat/connections/client_greeting.h"

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr uint8_t kNoTouchBit = 1;
constexpr uint8_t kHasWrittenBit = 2;
constexpr uint8_t kNoEvictBit = 4;
constexpr uint8_t kClusterAwareBit = 8;
constexpr uint8_t kTakesNoticesBit = 16;

}  // namespace

void LastWrite::StoreAt(char* out) const {
  StoreInt(out, epoch);
  StoreInt(out + sizeof epoch, sequence);
  out[kBytes - 1] = static_cast<char>(loss);
}

std::optional<LastWrite> LastWrite::Of(std::string_view bytes) {
  ByteReader reader(bytes);
  const LastWrite read{reader.Int<uint64_t>(), reader.Int<uint64_t>(),
                       static_cast<WriteLoss>(reader.Int<uint8_t>())};
  return bytes.size() == kBytes && read.loss <= WriteLoss::kUnreported ? std::optional(read)
                                                                       : std::nullopt;
}

std::string EncodeGreeting(const ClientGreeting& greeting) {
  std::string out;
  AppendInt(out, static_cast<uint8_t>(greeting.confirmed_at == 0 ? 2 : 3));
  AppendSized(out, greeting.user);
  AppendVarint(out, greeting.db);
  AppendInt(out, static_cast<uint8_t>(greeting.protocol));
  AppendInt(out, static_cast<uint8_t>((greeting.no_touch ? kNoTouchBit : 0) |
                                      (greeting.has_written ? kHasWrittenBit : 0) |
                                      (greeting.no_evict ? kNoEvictBit : 0) |
                                      (greeting.cluster_aware ? kClusterAwareBit : 0) |
                                      (greeting.takes_notices ? kTakesNoticesBit : 0)));
  AppendSized(out, greeting.address);
  AppendSized(out, greeting.name);
  AppendVarint(out, greeting.shard);
  out.append(LastWrite::kBytes, '\0');
  greeting.last_write.StoreAt(out.data() + out.size() - LastWrite::kBytes);
  AppendSized(out, greeting.ceiling);
  if (greeting.confirmed_at != 0) AppendInt(out, static_cast<uint64_t>(greeting.confirmed_at));
  return out;
}

std::optional<ClientGreeting> DecodeGreeting(std::string_view bytes) {
  ByteReader reader(bytes);
  ClientGreeting greeting;
  const auto version = reader.Int<uint8_t>();
  if (version < 1 || version > 3) return std::nullopt;
  greeting.user = reader.Sized();
  const uint64_t db = reader.Varint();
  greeting.db = static_cast<uint32_t>(db);
  greeting.protocol = reader.Int<uint8_t>();
  const auto bits = reader.Int<uint8_t>();
  greeting.no_touch = (bits & kNoTouchBit) != 0;
  greeting.has_written = (bits & kHasWrittenBit) != 0;
  greeting.no_evict = (bits & kNoEvictBit) != 0;
  greeting.cluster_aware = (bits & kClusterAwareBit) != 0;
  greeting.takes_notices = (bits & kTakesNoticesBit) != 0;
  greeting.address = reader.Sized();
  greeting.name = reader.Sized();
  if (version >= 2) {
    const uint64_t shard = reader.Varint();
    const std::optional<LastWrite> last_write = LastWrite::Of(reader.Bytes(LastWrite::kBytes));
    if (shard >= kNoShard || !last_write) return std::nullopt;
    greeting.shard = static_cast<ShardId>(shard);
    greeting.last_write = *last_write;
    greeting.ceiling = reader.Sized();
  }
  if (version == 3) greeting.confirmed_at = static_cast<TimeMs>(reader.Int<uint64_t>());
  if (version == 3 && greeting.confirmed_at <= 0) return std::nullopt;
  const bool valid = reader.ok() && reader.left() == 0 && db <= INT32_MAX &&
                     !greeting.user.empty() && (greeting.protocol == 2 || greeting.protocol == 3);
  return valid ? std::optional(std::move(greeting)) : std::nullopt;
}

}  // namespace cloakroom
