#include "redis_compat/jobs/backup/snapshot_message.h"

#include "store/base/coding.h"

namespace cloakroom {

std::string EncodeSnapshotMessage(const SnapshotMessage& message) {
  std::string bytes{static_cast<char>(message.verb), static_cast<char>(message.status)};
  for (const uint64_t number : {message.id, message.version, message.position, message.amount})
    AppendVarint(bytes, number);
  for (const uint64_t count : message.counts) AppendVarint(bytes, count);
  AppendSized(bytes, message.text);
  return bytes;
}

std::optional<SnapshotMessage> DecodeSnapshotMessage(std::string_view bytes) {
  ByteReader reader(bytes);
  SnapshotMessage message;
  message.verb = static_cast<SnapshotMessage::Verb>(reader.Int<uint8_t>());
  message.status = static_cast<SnapshotMessage::Status>(reader.Int<uint8_t>());
  for (uint64_t* const number : {&message.id, &message.version, &message.position, &message.amount})
    *number = reader.Varint();
  for (uint64_t& count : message.counts) count = reader.Varint();
  message.text = reader.Sized();
  if (!reader.ok() || message.verb > SnapshotMessage::Verb::kRelease ||
      message.status > SnapshotMessage::Status::kFailed)
    return std::nullopt;
  return message;
}

}  // namespace cloakroom
