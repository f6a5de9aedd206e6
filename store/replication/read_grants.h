#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/failover/shard_message.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The read leases that a primary has granted. Maintains ReplicaAcks::read_index. A grant outlives
/// the primary's role and the holder's connection. See store/cluster/failover/PROTOCOL.md.
class ReadGrants {
 public:
  /// The longest grant, and so the longest time for which a holder can delay a reply.
  static constexpr TimeMs kGrantMs = 200;

  ReadGrants(Clock& clock, Scheduler& scheduler, ClusterMember& member, Shard& shard);

  /// Handles a kReadLease message, which requests or releases a lease.
  ///   may_grant  false while slots are held or a record is open
  void OnRequest(NodeId from, const ShardMessage& request, bool may_grant);
  /// Asks all holders to release their leases. Returns whether there is no holder.
  [[nodiscard]] bool Recall();
  /// Advances the read index to what all holders have acknowledged. Call before each iteration.
  void Advance();

 private:
  struct Reader {
    NodeId node = kNoNode;
    uint64_t incarnation = 0;
    uint64_t round = 0;           // of its newest request
    int64_t last_contact_us = 0;  // when that request arrived
    int64_t until_us = 0;         // when its grant ends; 0: it has none
    bool is_recalled = false;
    int64_t caught_up_us = 0;  // it has acknowledged all records created before this time
    uint64_t target = 0;       // the newest record at target_us, which is the next caught_up_us
    int64_t target_us = 0;
  };

  [[nodiscard]] uint64_t ConfirmedBy(const Reader& reader) const;
  void Grant(uint64_t run, Reader& reader);
  void Send(uint64_t run, const Reader& reader, TimeMs span_ms);
  void Expire();

  Clock& clock_;
  Scheduler& scheduler_;
  ClusterMember& member_;
  Shard& shard_;
  ReplicaAcks& acks_ = shard_.replica_acks();
  std::unique_ptr<Timer> expiry_;
  uint64_t epoch_ = 0;                  // of all readers
  std::map<uint64_t, Reader> readers_;  // keyed by the process's run id
};

}  // namespace cloakroom
