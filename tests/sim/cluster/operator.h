#pragma once

#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// The script of who runs the cluster. While the world storms, it adds and removes nodes, drains
/// and weighs shards, stops and slows the moves, changes the numbers of replicas and shards, asks
/// for failovers, and has images and backups saved. Afterwards it lets the slots move.
void Operate(World& world);

/// Stops the servers that were removed, and forgets nodes whose disks are gone. It goes on while
/// the world is open.
void TidyNodes(World& world);

}  // namespace cloakroom
