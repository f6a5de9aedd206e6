#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "redis_compat/server/server.h"
#include "store/base/result.h"
#include "store/persistence/persistence_options.h"

namespace cloakroom {

/// A whole server with its shard, its files, its replication and its part in a cluster. The program
/// and the simulation both make their servers here, each on its own kind of machine.
class Assembly {
 public:
  /// What is known of the data directory before it is opened.
  struct Directory {
    RecoverUntil until{};
    FirstState first{};
    uint64_t stamp = 0;  // see ClusterMember::Options::directory_stamp
    /// See Persistence::SetClaim.
    std::function<Result<void>()> claim = [] { return Result<void>(); };
  };

  /// Makes all parts. A node of a cluster votes from now on. The caller starts server().
  ///   env     must have a disk
  ///   errors  those of ClusterNode::Start; kInvalid: the directory is that of a node of a cluster,
  ///           and cluster-enabled is no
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

  // Each part uses those above it.
  std::unique_ptr<Shard> shard_;
  std::unique_ptr<Persistence> persistence_;
  std::unique_ptr<ClusterNode> cluster_;  // nullptr: the server stands alone
  std::unique_ptr<Replication> replication_;
  std::unique_ptr<Server> server_;
};

}  // namespace cloakroom
