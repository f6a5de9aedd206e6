#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "redis_compat/server/server.h"
#include "store/base/result.h"
#include "store/persistence/persistence_options.h"

namespace cloakroom {

/// Owns a complete server: its shard, persistence, replication and cluster node. Both main()
/// and the simulation build servers with this class, each with its own ServerEnv.
class Assembly {
 public:
  /// Information about the data directory, gathered before it is opened.
  struct Directory {
    RecoverUntil until{};
    FirstState first{};
    uint64_t stamp = 0;  // see ClusterMember::Options::directory_stamp
    /// See Persistence::SetClaim.
    std::function<Result<void>()> claim = [] { return Result<void>(); };
  };

  /// Builds all components. A cluster node starts voting at once, but the caller starts server().
  ///   env     without a disk, the server has neither persistence nor replication
  ///   errors  see ClusterNode::Start; kInvalid if the directory belongs to a cluster node but
  ///           cluster-enabled is off
  [[nodiscard]] static Result<std::unique_ptr<Assembly>> Make(const ServerEnv& env,
                                                              ServerSetup&& setup,
                                                              const Registry& registry,
                                                              Directory directory);

  ~Assembly();
  Assembly(const Assembly&) = delete;
  Assembly& operator=(const Assembly&) = delete;

  [[nodiscard]] Server& server() { return *server_; }

 private:
  Assembly();

  // In dependency order: each member uses those declared before it.
  std::unique_ptr<Shard> shard_;
  std::unique_ptr<Persistence> persistence_;
  std::unique_ptr<ClusterNode> cluster_;  // nullptr on a standalone server
  std::unique_ptr<Replication> replication_;
  std::unique_ptr<Server> server_;
};

}  // namespace cloakroom
