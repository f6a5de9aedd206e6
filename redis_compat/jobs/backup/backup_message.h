#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/modules/backup_control.h"

namespace cloakroom {

/// How long coordinator and source wait without contact, before and after the capture. The first
/// timeout is short because a retry is cheap and saves are waiting.
inline constexpr int64_t kPauseTimeoutUs = 600'000;
inline constexpr int64_t kBackupTimeoutUs = 10'000'000;

/// A request of a coordinator, or the reply of a source. README.md describes the protocol.
struct BackupMessage {
  enum class Operation : uint8_t {
    kPrepare,
    kPrepareFile,
    kPause,
    kCapture,
    kPoll,
    kRead,
    kRelease
  };
  enum class Status : uint8_t {
    kRequest,
    kOk,
    kComplete,  // the file is durable, or this is the last chunk
    kWait,      // retry
    kBusy,      // retry: the shard is taking another snapshot
    kTaken,     // another coordinator has reserved the shard
    kLost,      // this attempt is void, but another one may succeed
    kFailed,
  };

  uint64_t id = 0;  // of the attempt
  Operation operation{};
  Status status = Status::kRequest;
  uint64_t version = 0;   // of the topology
  uint64_t position = 0;  // kPause, kCapture: the shard's last change; kRead: an offset
  uint64_t amount = 0;    // kRead: the most bytes to send; in the reply, the percentage sent
  BackupCounts counts{};
  std::string text{};  // a file name, a chunk, or a reason
};

/// Sends a message, possibly to this node. It may be lost, duplicated or late.
using SendBackupMessage = std::function<void(NodeId to, BackupMessage message)>;

[[nodiscard]] std::string EncodeBackupMessage(const BackupMessage& message);
[[nodiscard]] std::optional<BackupMessage> DecodeBackupMessage(std::string_view bytes);

}  // namespace cloakroom
