#include "redis_compat/jobs/backup/backup_message.h"

#include "store/base/coding.h"

namespace cloakroom {

std::string EncodeBackupMessage(const BackupMessage& message) {
  std::string bytes{static_cast<char>(message.operation), static_cast<char>(message.status)};
  for (const uint64_t number : {message.id, message.version, message.position, message.amount})
    AppendVarint(bytes, number);
  for (const uint64_t count : message.counts) AppendVarint(bytes, count);
  AppendSized(bytes, message.text);
  return bytes;
}

std::optional<BackupMessage> DecodeBackupMessage(std::string_view bytes) {
  ByteReader reader(bytes);
  BackupMessage message;
  message.operation = static_cast<BackupMessage::Operation>(reader.Int<uint8_t>());
  message.status = static_cast<BackupMessage::Status>(reader.Int<uint8_t>());
  for (uint64_t* const number : {&message.id, &message.version, &message.position, &message.amount})
    *number = reader.Varint();
  for (uint64_t& count : message.counts) count = reader.Varint();
  message.text = reader.Sized();
  if (!reader.ok() || message.operation > BackupMessage::Operation::kRelease ||
      message.status > BackupMessage::Status::kFailed)
    return std::nullopt;
  return message;
}

}  // namespace cloakroom
