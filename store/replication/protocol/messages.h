#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/op/op.h"
#include "store/op/wall_offsets.h"
#include "store/replication/protocol/lineage.h"

namespace cloakroom {

// The messages between a primary and a replica. See PROTOCOL.md.

inline constexpr uint32_t kProtocolVersion = 2;
inline constexpr uint32_t kProtocolOldest = 2;  // the oldest version that this build speaks

/// The numbers are part of the protocol: never reuse one.
enum class MessageKind : uint8_t {
  // From the replica.
  kHello = 1,
  kAck = 2,
  kTakeOver = 3,  // instead of kHello: a primary asks a replica to take over, and will follow it
  // From the primary.
  kContinue = 16,  // the primary continues after the replica's newest record
  kFullSync = 17,  // a snapshot follows, then records
  kSnapshot = 18,  // the next bytes of the snapshot
  kRecord = 19,
  kHeartbeat = 20,
  kPublish = 21,
  kDenied = 22,
  kTakesOver = 23,  // accepts kTakeOver; the exchange continues as after kHello
  kLost = 24,       // for how long the sender of the next heartbeat has lost its own primary
};

/// The request that a replica become the primary.
struct TakeOver {
  int64_t asked_us = 0;  // the sender's monotonic clock, which orders its requests
  bool forced = false;   // take over even if records are missing
};

/// The first message of a replica.
struct Hello {
  uint32_t version = kProtocolVersion;
  std::string node;   // 40 hex digits, generated at process startup
  uint16_t port = 0;  // its client port
  Lineage lineage;
  uint64_t last = 0;         // its newest record; 0: it has none
  bool empty = false;        // it has no state, and needs a full resync
  std::string host{};        // announced address; empty: the connection's address
  uint64_t held_back = 0;    // how many of its records it has not applied yet
  uint64_t member = 0;       // its node id in a cluster; 0: it belongs to none
  uint64_t incarnation = 0;  // of its replica, in a cluster: see ShardReplica
  std::optional<TakeOver> take_over = std::nullopt;
};

/// A replica's progress.
struct Ack {
  uint64_t applied = 0;
  uint64_t disk = 0;                  // the newest synced record; 0: it has no log on disk
  uint64_t password_fingerprint = 0;  // see password_fingerprint.h
  TimeMs last_backup_ms = 0;          // see LastBackup
  int64_t sent_us = 0;                // the sender's boot clock, for Heartbeat::echo_us; 0: none
};

/// The primary's answer to Hello: what follows, and the lineage of its records.
struct Welcome {
  uint32_t version = kProtocolVersion;
  std::string node;
  Lineage lineage;
  uint64_t last = 0;    // with kContinue: the newest record of the replica, which both have
  uint64_t newest = 0;  // the primary's newest record
};

struct Heartbeat {
  uint64_t newest = 0;
  TimeMs now_ms = 0;
  TimeMs behind_ms = 0;       // the sender's own lag, if it follows another node
  WallOffsets offsets{};      // wall-clock offsets that are new to the replica
  TimeMs last_backup_ms = 0;  // see LastBackup
  /// The replica's last Ack::sent_us, or 0 if the sender lacks the primary's lease. It tells the
  /// replica by its own clock how old the heartbeat is at most. Only a cluster sends it.
  std::optional<int64_t> echo_us{};
};

struct Publish {
  std::string_view channel;
  std::string_view message;
  bool sharded = false;
};

/// A framed message. `payload` is valid until the reader is used again.
struct Message {
  MessageKind kind{};
  std::string_view payload;
};

inline constexpr size_t kMessageHeadBytes = 13;  // size u64 | crc32c u32 | kind u8

void AppendMessage(std::string& out, MessageKind kind, std::string_view payload);
/// Appends a kHello, or a kTakeOver if `hello` has one.
void AppendHello(std::string& out, const Hello& hello);
void AppendAck(std::string& out, const Ack& ack);
/// Appends a Welcome. `kind` is kContinue or kFullSync.
void AppendWelcome(std::string& out, MessageKind kind, const Welcome& welcome);
void AppendHeartbeat(std::string& out, const Heartbeat& heartbeat);
/// The time in a kLost whose sender is starved: see Starvation.
inline constexpr TimeMs kLostByStarvation = (TimeMs{1} << 40) - 1;
/// Appends a kLost. A heartbeat without one has lost its primary for Heartbeat::behind_ms.
void AppendLost(std::string& out, TimeMs lost_ms);
void AppendPublish(std::string& out, const Publish& publish);
/// Appends a record. Copies the ops once and computes a checksum.
void AppendRecord(std::string& out, const RecordHeader& header, std::string_view ops);

// All of these fail with kDamaged if the payload is malformed.
[[nodiscard]] Result<Hello> DecodeHello(std::string_view payload);
[[nodiscard]] Result<Hello> DecodeTakeOver(std::string_view payload);
[[nodiscard]] Result<Ack> DecodeAck(std::string_view payload);
[[nodiscard]] Result<Welcome> DecodeWelcome(std::string_view payload);
[[nodiscard]] Result<Heartbeat> DecodeHeartbeat(std::string_view payload);
[[nodiscard]] Result<TimeMs> DecodeLost(std::string_view payload);
[[nodiscard]] Result<Publish> DecodePublish(std::string_view payload);
struct Record {
  RecordHeader header;
  std::string_view ops;
};
[[nodiscard]] Result<Record> DecodeRecord(std::string_view payload);

/// Splits a byte stream into messages. Allocates only for bytes received, never for a claimed size.
class MessageReader {
 public:
  /// A message larger than `bytes_max` is an error. The limit is 64 KiB for messages from a
  /// replica, and 1 TiB for messages from a primary, whose records can be huge.
  explicit MessageReader(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  void Append(std::string_view bytes);
  /// The next message, valid until the next call. No value if more bytes are needed.
  ///   errors  kDamaged  a wrong checksum, or a message that is too large
  [[nodiscard]] Result<std::optional<Message>> Next();
  [[nodiscard]] size_t buffered_bytes() const { return bytes_.size() - at_; }

 private:
  uint64_t bytes_max_;
  std::string bytes_;
  size_t at_ = 0;
};

}  // namespace cloakroom
