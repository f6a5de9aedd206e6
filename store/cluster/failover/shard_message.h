#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/ring/shard_list.h"
#include "store/cluster/topology/node_message.h"

namespace cloakroom {

/// A replica's state in an in-place rollback. See PROTOCOL.md, "Rollbacks".
enum class Rollback : uint8_t {
  kNone,
  kMissed,  // the replica was asked to roll back, but still has its later records
  kDone,
};

/// The part of a message that concerns one shard. Each kind of message uses some of the fields.
struct ShardEntry {
  ShardId id = kNoShard;
  uint64_t epoch = 0;
  TimeMs span_ms = 0;
  bool yes = false;
  uint64_t incarnation = 0;
  uint64_t last_epoch = 0;
  uint64_t last_sequence = 0;
  Rollback rollback = Rollback::kNone;
};

/// The payload of all lease and failover messages. PROTOCOL.md lists the fields of each kind.
struct ShardMessage {
  NodeMessageKind kind{};
  uint64_t run = 0;
  uint64_t round = 0;
  uint64_t version = 0;
  std::vector<ShardEntry> shards{};
};

[[nodiscard]] std::string EncodeShardPayload(const ShardMessage& message);

/// Fails with kDamaged if the payload is malformed.
[[nodiscard]] Result<ShardMessage> DecodeShardPayload(NodeMessageKind kind,
                                                      std::string_view payload);

}  // namespace cloakroom
