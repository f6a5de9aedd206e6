#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "redis_compat/config/settings.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/iteration.h"
#include "redis_compat/connections/server_env.h"
#include "store/persistence/dump_job.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// SYNC: streams a dump file to clients such as `redis-cli --rdb`, one client at a time and as fast
/// as it reads. The size is not known in advance, so two random marks delimit the file. The
/// connection is closed afterwards.
class DumpTransfers {
 public:
  /// `persistence` is nullptr if the server has none.
  DumpTransfers(const ServerEnv& env, const Settings& settings, Shard& shard,
                const Persistence* persistence, Iteration& iteration)
      : env_(env),
        settings_(settings),
        shard_(shard),
        persistence_(persistence),
        iteration_(iteration) {}

  void Add(Connection& connection);
  /// Called before a connection is destroyed.
  void Remove(const Connection& connection);

  [[nodiscard]] bool idle() const { return waiting_.empty(); }
  /// Sends a slice of the first client's file. Returns whether more work is ready.
  bool Step();
  [[nodiscard]] size_t BufferBytes() const { return dump_ == nullptr ? 0 : dump_->MemoryBytes(); }

 private:
  void GiveUp(Connection& connection, std::string_view reason);

  ServerEnv env_;
  const Settings& settings_;
  Shard& shard_;
  const Persistence* const persistence_;
  Iteration& iteration_;
  std::deque<Connection*> waiting_;
  std::unique_ptr<DumpJob> dump_;  // for the first waiting client
  std::string mark_;               // empty: nothing of the dump has been sent
  TimeMs took_ms_ = 0;             // when the client last accepted data, in steady time
};

}  // namespace cloakroom
