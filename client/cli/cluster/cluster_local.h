#pragma once

#include <string>

namespace cloakroom {

inline constexpr int kLocalNodesMax = 64;
/// The highest base port. Each node's cluster port is 10000 above its client port.
inline constexpr int kLocalPortMax = 65535 - 10000 - kLocalNodesMax + 1;

struct LocalClusterOptions {
  int nodes = 3;
  int shards = 0;         // if set, determines the node count; 0: derived from `nodes`
  int replicas = 1;       // per shard
  int port = 7000;        // the first node's port; the others count up from it
  std::string directory;  // empty: a temporary directory, deleted on exit
};

/// Implements `cloakroom-cli cluster local`: starts servers as child processes, forms a cluster,
/// and stops them on Ctrl-C. Resumes an earlier run's cluster if the directory holds its data.
///   returns  the exit code: 0, or 1 if a server or the cluster could not start
int RunLocalCluster(const LocalClusterOptions& options);

}  // namespace cloakroom
