#pragma once

#include <string>

namespace cloakroom {

inline constexpr int kLocalNodesMax = 64;
/// The ports for other nodes are 10000 higher.
inline constexpr int kLocalPortMax = 65535 - 10000 - kLocalNodesMax + 1;

struct LocalClusterOptions {
  int nodes = 3;
  int shards = 0;         // 0: as many as there are nodes for; else it decides how many nodes
  int replicas = 1;       // of each shard
  int port = 7000;        // of the first node; the next ones follow
  std::string directory;  // empty: a new one, which is deleted at the end
};

/// Runs `cloakroom-cli cluster local`: starts servers as children of this process, makes them a
/// cluster, and stops them when the user presses Ctrl-C. If the directory has the data of an
/// earlier run, they are that cluster again.
///   returns  the exit code: 0, or 1 if a server or the cluster could not start
int RunLocalCluster(const LocalClusterOptions& options);

}  // namespace cloakroom
