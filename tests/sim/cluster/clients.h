#pragma once

#include <cstddef>

#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {

// The scripts of clients. Each goes on while the world is open, and then checks once more what it
// was told. A write is *promised* if WAIT or `ack replicas` has confirmed it, and any write is
// unless the weather has faults.

/// Writes the policies and the data that all clients rely on.
void WriteFixtures(World& world, RespClient& client);
/// Returns whether `host` has answered for the data of all shards, and taken a write for each.
[[nodiscard]] bool ServesAll(World& world, const Host& host);

/// Writes and reads keys of its own. It never reads less than was promised, and its keys end when
/// they should.
void UseOwnKeys(World& world, size_t number, bool is_aware);
/// Several clients use the same keys, whose histories must be linearizable. For weather without
/// faults.
void UseSharedKeys(World& world);
/// Changes a hash that moves in parts. It stays whole, as do a large string and a large set.
void UseLargeValues(World& world);
/// Sends numbers through a list or sorted set, to a client that blocks. Each comes once and in
/// order, unless faults or an uncertain reply explain otherwise. A large list that is pushed and
/// popped meanwhile stays whole.
void UseQueues(World& world);
/// Counts and lists what never changes, and flushes a database. Each reply must be of all shards.
void AskAllShards(World& world);

/// Reads keys at every node with READONLY. No read lacks a write that is older than 3 seconds.
void ReadStaleKeys(World& world);
/// Cuts off one node of an undisturbed cluster, and checks the manual's time limits: for the lease,
/// the failover, the pauses of writes, and CLUSTERDOWN.
void CheckTimeLimits(World& world);

/// Logs users in and out, by all commands that do so. What has ended stays so, and what was
/// promised lives until then. A visitor's session is never doubled by its login.
void UseSessions(World& world, size_t number, bool is_aware);
/// Logs visitors in with hardly a pause while the world storms, so that some login is always under
/// way.
void RushLogins(World& world);

/// Several clients use ids, users and friendships, while shards are dedicated and messages about
/// rows are disturbed. No id is given twice, no answered write is lost, and no deleted user keeps a
/// session. At the end all outboxes are empty, both rows of each pair agree, and each unique value
/// of a row is found.
void UseRows(World& world);

/// Renames and copies keys, and moves members, across slots. A value stands under exactly one name,
/// and a target that was deleted never returns.
void UseRenames(World& world);
/// Sends transactions with keys of several slots. No part is executed twice or by halves.
void UseSplitTransactions(World& world);
/// Several clients cache keys under CLIENT TRACKING, in all modes. No cached value stays stale.
void UseCaches(World& world);
/// Sends a script once, and from then on calls it by its hash in all shards.
void UseScripts(World& world);

}  // namespace cloakroom
