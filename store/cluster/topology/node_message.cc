#include "store/cluster/topology/node_message.h"

#include "store/base/coding.h"
#include "store/base/crc32c.h"

namespace cloakroom {
namespace {

constexpr size_t kSumAt = 4;
constexpr size_t kSummedAt = 8;

}  // namespace

std::string EncodeNodeMessage(const NodeMessage& message) {
  std::string out;
  out.reserve(kNodeMessageHeadBytes + message.payload.size());
  out.append(kSummedAt, '\0');
  AppendInt(out, message.version);
  AppendInt(out, static_cast<uint8_t>(message.kind));
  AppendInt(out, message.cluster);
  AppendInt(out, message.from);
  AppendInt(out, message.to);
  out.append(message.payload);
  StoreInt(out.data(), static_cast<uint32_t>(out.size()));
  StoreInt(out.data() + kSumAt, Crc32c(std::string_view(out).substr(kSummedAt)));
  return out;
}

Result<size_t> NodeMessageBytes(std::string_view bytes) {
  if (bytes.size() < kSumAt) return 0;
  const auto size = LoadInt<uint32_t>(bytes.data());
  if (size < kNodeMessageHeadBytes || size > kNodeMessageBytesMax)
    return Fail(Code::kDamaged, "a message of {} bytes, must be {} to {}", size,
                kNodeMessageHeadBytes, kNodeMessageBytesMax);
  return size;
}

Result<NodeMessage> DecodeNodeMessage(std::string_view bytes) {
  TRY(const size_t size, NodeMessageBytes(bytes));
  if (size != bytes.size() || size == 0)
    return Fail(Code::kDamaged, "{} bytes are not a complete message", bytes.size());
  if (Crc32c(bytes.substr(kSummedAt)) != LoadInt<uint32_t>(bytes.data() + kSumAt))
    return Fail(Code::kDamaged, "a message does not match its checksum");
  ByteReader in(bytes.substr(kSummedAt));
  NodeMessage message;
  message.version = in.Int<uint8_t>();
  message.kind = static_cast<NodeMessageKind>(in.Int<uint8_t>());
  message.cluster = in.Int<ClusterId>();
  message.from = in.Int<NodeId>();
  message.to = in.Int<NodeId>();
  message.payload = in.Bytes(in.left());
  if (message.version < kNodeProtocolOldest)
    return Fail(Code::kUnavailable, "node {:016x} speaks version {}, this build {} and later",
                message.from, message.version, kNodeProtocolOldest);
  if (message.from == kNoNode) return Fail(Code::kDamaged, "a message without a sender");
  return message;
}

}  // namespace cloakroom
