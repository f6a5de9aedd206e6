#pragma once

#include <cstdint>
#include <optional>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/migrate/follower_link.h"
#include "redis_compat/migrate/lag_probe.h"
#include "redis_compat/migrate/shard_target.h"
#include "store/base/time.h"
#include "store/replication/replication.h"
#include "store/replication/replication_status.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The replication link to a Redis primary. It exists while this server follows that Redis, whose
/// commands become this node's own log records.
class RedisPrimary {
 public:
  /// Connects to the primary of `replication`, after Replication::MakeOwnRecords. Only the
  /// constructor reads `settings`. If the Redis has another history, the current state is saved
  /// before a full sync replaces it.
  RedisPrimary(const ServerEnv& env, Shard& shard, Dispatcher& dispatcher, Replication& replication,
               const Settings& settings);

  /// Executes the received commands. Called in each iteration. Returns whether more work is ready.
  [[nodiscard]] bool Iterate();
  /// Sets the user and the password for future connections.
  void SetAuth(const Settings& settings) {
    link_.SetPrimaryAuth(settings.primary_user, settings.primary_password);
    probe_.SetAuth(settings.primary_user, settings.primary_password);
  }

  /// Whether this server receives the Redis's changes as they happen.
  [[nodiscard]] bool up() const { return link_.status().up; }
  /// How stale reads may be.
  [[nodiscard]] TimeMs LagMs() const { return probe_.LagMs(); }
  /// See LagProbe::contact_us.
  [[nodiscard]] std::optional<int64_t> contact_us() const { return probe_.contact_us(); }
  /// Fills in the INFO replication fields about the link to the primary.
  void Describe(ReplicationStatus& status) const;

 private:
  ShardTarget target_;
  FollowerLink link_;
  LagProbe probe_;
};

}  // namespace cloakroom
