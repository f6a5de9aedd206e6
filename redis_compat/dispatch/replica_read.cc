#include "redis_compat/dispatch/replica_read.h"

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/dispatch/redirection.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/keyspace/restore_mark.h"
#include "store/operations/sessions/device_binding.h"
#include "store/operations/sessions/recent_addresses.h"
#include "store/operations/sessions/session_rules.h"
#include "store/shard/shard.h"

namespace cloakroom {

ReplicaRead ProbeReplicaRead(const CommandSpec& spec, Args args, const Shard& shard,
                             const ClusterControl& cluster) {
  constexpr TimeMs kClockLagMaxMs = 1000;  // how far a replica's store time may lag
  if (!IsSessionGet(spec) || args.size() < 2) return ReplicaRead::kCommand;
  const SessionSpace& sessions = shard.keys().sessions();
  if (!sessions.Owns(SlotOf(args[1]))) return ReplicaRead::kOtherShard;
  if (!cluster.HoldsReadLease() || !cluster.has_fresh_copy() || HasRestoreMark(shard.keys()))
    return ReplicaRead::kNoLease;
  const FoundSession found = FindSession(sessions, spec.token_key(args[1]), shard.now());
  if (found.state != SessionSpace::TokenState::kLive || found.old_token) return ReplicaRead::kToken;
  if (found.view.awaits_use && !InjectBug(Bug::kReplicaHidesFirstUse)) return ReplicaRead::kToken;
  // If the login changed in this millisecond, use the primary. Only it can delay the reply until
  // the next login change would get a different MARK value.
  if (found.view.login_changed_at() >= shard.now()) return ReplicaRead::kToken;
  const SessionPolicy& policy = sessions.PolicyOf(&sessions.NamespaceOf(found.view));
  const bool logs_use =
      found.view.unread() || SlideIsDue(found.view, found.view.seen, policy, shard.now());
  if (found.cut || (logs_use && !InjectBug(Bug::kReplicaSkipsSlide))) return ReplicaRead::kSlide;
  // A field name that is mistaken for an option does no harm: the read is merely forwarded.
  for (size_t i = 2; i + 1 < args.size(); ++i) {
    if (args.Is(i, "DEVICE") && !AdmitsDevice(sessions, found, args[i + 1], shard.now()))
      return ReplicaRead::kToken;
    if (args.Is(i, "FROM") && IsAddressDue(sessions, found.view, args[i + 1], shard.now()))
      return ReplicaRead::kSlide;
  }
  const TimeMs deadline = found.view.deadline();
  return deadline - shard.now() < kClockLagMaxMs ? ReplicaRead::kDeadline : ReplicaRead::kLocal;
}

}  // namespace cloakroom
