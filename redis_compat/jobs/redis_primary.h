#pragma once

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/migrate/follower_link.h"
#include "redis_compat/migrate/shard_target.h"
#include "store/base/time.h"
#include "store/replication/replication.h"
#include "store/replication/replication_status.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The connection to a primary that is a Redis. It exists while this server follows that Redis, and
/// speaks Redis's replication protocol. What the Redis sends becomes records of this node.
class RedisPrimary {
 public:
  /// Connects to the primary of `replication`, after Replication::MakeOwnRecords. Only the
  /// constructor reads `settings`. If the Redis has another history, the current state is saved
  /// before a full sync replaces it.
  RedisPrimary(const ServerEnv& env, Shard& shard, Dispatcher& dispatcher, Replication& replication,
               const Settings& settings);

  /// Executes what has arrived. Called each turn.
  ///   returns  whether there is more to do at once
  [[nodiscard]] bool Turn() { return link_.Turn(); }
  /// Sets the user and the password for connections to come.
  void SetAuth(const Settings& settings) {
    link_.SetPrimaryAuth(settings.primary_user, settings.primary_password);
  }

  /// Whether this server receives the Redis's changes as they happen.
  [[nodiscard]] bool up() const { return link_.status().up; }
  /// How long ago the Redis has last sent something. Reads from this server may be so stale.
  [[nodiscard]] TimeMs LagMs() const;
  /// Fills in what INFO replication tells of the link to the primary.
  void Describe(ReplicationStatus& status) const;

 private:
  ShardTarget target_;
  FollowerLink link_;
};

}  // namespace cloakroom
