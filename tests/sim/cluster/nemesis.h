#pragma once

#include <string_view>

#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// The script that does harm while the world storms, as far as the weather has it.
///   - Servers are stopped, killed or paused, one or all, and come back within the lease or later,
///     perhaps at new addresses. Their event loops are busy for seconds.
///   - Cables are cut, in one direction or both, between two nodes or around some. They are slow,
///     and connections break. Names resolve slowly. A node is cut off for seconds.
///   - Disks are full. Wall clocks jump. CLIENT PAUSE holds up a primary.
///   - In a world with outages, a whole shard or all nodes lose their power.
///   - A node forgets: it restarts without a log, fails to sync, loses its power, the tail of its
///   log or its whole disk, or gets an old directory back. A copy of its directory is started
///   beside it. This
///     happens to one node at a time, and only while the cluster is whole. So a majority of the
///     voters and one copy in step stay intact.
/// `only` names the one kind of fault. Empty: the seed chooses some.
void DoHarm(World& world, std::string_view only);

/// Cuts `host` off for longer than any time limit of the manual. Sometimes it freezes just before,
/// and wakes up to the old messages in its sockets. Returns whether it does.
bool Exile(World& world, Host& host);

}  // namespace cloakroom
