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

/// How a replica stands to a rollback in place. See PROTOCOL.md, "Rollbacks".
enum class Rollback : uint8_t {
  kNone,
  kMissed,  // it was asked to roll back, and still has its later records
  kDone,
};

/// What a message says about one shard. Each kind of message uses some of the fields.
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

/// A message about who serves the shards. All kinds have one form:
///
///   kLease     a primary asks a voter for a lease. run and round of the asker; version: that of
///   the
///              last change of the voters; for each shard: its epoch, and in span_ms how long the
///              grant shall hold
///   kGranted   answer to kLease. run and round of the question; version: the newest that the voter
///              has heard of; for each shard: yes, if the lease is granted
///   kEnded     a primary has stopped for good. run; for each shard: its epoch
///   kAskQuiet  asks a voter whether it hears of the primaries of these shards
///   kQuiet     answer to kAskQuiet. span_ms: for how long it has heard of none
///   kFence     asks a replica to refuse records of earlier epochs. For each shard: the epoch
///   kFenced    answer to kFence. run of the replica's process; for each shard: the epoch, the
///              replica's incarnation and newest record, and yes, if it led the epoch before;
///              span_ms: how long other replicas in step are awaited before this one is trusted;
///              rollback
///   kBusy      the sender's loop is busy. run; round: the fingerprint of the request that it
///              executes, or 0; for a shard that it leads: epoch
struct ShardMessage {
  NodeMessageKind kind{};
  uint64_t run = 0;
  uint64_t round = 0;
  uint64_t version = 0;
  std::vector<ShardEntry> shards{};
};

/// The payload of the NodeMessage that carries `message`.
[[nodiscard]] std::string EncodeShardPayload(const ShardMessage& message);

///   errors  kDamaged  the payload is malformed
[[nodiscard]] Result<ShardMessage> DecodeShardPayload(NodeMessageKind kind,
                                                      std::string_view payload);

}  // namespace cloakroom
