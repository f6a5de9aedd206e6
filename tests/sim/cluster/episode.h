#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// An AUTHAT time that is in the past on all machines, even with clock drift.
inline const std::string kLongAgo = "1699999000000";

/// A short scenario in which up to four concurrent clients act on one new user. The result is
/// verified at the end, and again when the cluster has recovered.
class Episode {
 public:
  using Clients = std::array<RespClient, 4>;
  using Lane = std::function<void(RespClient&)>;

  Episode(World& its_world, Clients& clients, std::string name);

  /// Moves the episode to a namespace that nobody has used.
  void UseFreshNamespace() { ns = "ns:" + user; }
  [[nodiscard]] bool owns_namespace() const { return ns.ends_with(user); }
  /// An unused session id in a random slot, or in the slot of `neighbour`.
  [[nodiscard]] std::string NewId(const std::string& neighbour = "");
  [[nodiscard]] Form AnyForm();

  /// Sends commands, and notes whether the outcome of a write stays unknown.
  std::vector<RespValue> SendAll(RespClient& via, const std::vector<Words>& commands, Form form);
  RespValue Send(RespClient& via, const Words& args, Form form = Form::kPlain) {
    return SendAll(via, {args}, form).front();
  }
  /// Sends commands one by one. Returns whether all have succeeded and survive any failover.
  [[nodiscard]] bool Prepare(const std::vector<Words>& commands);
  /// Runs the lanes concurrently, each with its own client. Slow links, paused primaries and slot
  /// moves around the shards of `names` vary the order in which their steps happen.
  void Race(const Words& names, const std::vector<Lane>& lanes);

  /// Returns the sorted handles of the logged-in sessions among `ids`.
  [[nodiscard]] Words LiveHandles(const Words& ids);
  /// Checks that SESSION.LIST shows exactly these sorted handles.
  void ExpectListed(const Words& handles);

  /// How many failovers have overlapped the episode so far.
  [[nodiscard]] uint64_t failovers() const {
    return (world.primary_changes() - primary_changes_ + 1) / 2;
  }
  /// Whether a write of the episode that no replica had confirmed may be lost.
  [[nodiscard]] bool MayHaveLostWrites() const {
    return world.weather == World::Weather::kFaults && failovers() > 0;
  }
  /// Whether a revocation must report an exact count. A revocation that is retried after a fault
  /// reports fewer sessions.
  [[nodiscard]] bool HasExactCounts() const {
    return world.weather == World::Weather::kCalm && !is_in_doubt;
  }
  template <typename... Args>
  void Expect(bool holds, fmt::format_string<Args...> otherwise, Args&&... args) {
    if (!holds) world.Problem("{}: {}", user, fmt::format(otherwise, std::forward<Args>(args)...));
  }
  /// Like Expect, for a promise that a fault may break. Most runs must not need the excuse.
  template <typename... Args>
  void ExpectUnless(bool is_excused, bool holds, fmt::format_string<Args...> otherwise,
                    Args&&... args) {
    const fmt::string_view check = otherwise;
    Expect(world.Passes({check.data(), check.size()}, holds, is_excused), otherwise,
           std::forward<Args>(args)...);
  }

  World& world;
  RespClient& client;
  const std::string user;
  std::string ns = "scattered";
  // A write may still take effect, so `verify` waits until the cluster has recovered.
  bool is_in_doubt = false;
  std::function<void()> verify = [] {};

 private:
  void Hinder(const std::string& name, uint64_t span_ms);

  Clients& clients_;
  const uint64_t primary_changes_;  // the number of primary changes before the episode
  size_t ids_ = 0;
};

/// The sorted handles in a list of sessions.
[[nodiscard]] Words HandlesOf(const RespValue& sessions);

using Story = void (*)(Episode&);
/// Spawns `players` actors, which run random scenarios from `stories` during the fault phase.
void PlayEpisodes(World& world, size_t players, const std::vector<Story>& stories);

// logout_episodes.cc

/// A session that ROTATE TO takes from shard to shard exists exactly once for lists, counts and
/// reads, and no kind of logout misses it.
void RaceRotation(Episode& episode);
/// SESSION.CHECK finds sessions with an unchanged mark wherever they move, and none after a logout.
void CheckSockets(Episode& episode);
/// After any kind of logout, PUT is refused under the session's last id and all earlier ones.
void PutAfterLogout(Episode& episode);
/// A login whose password check came before a revocation is refused, or ended by it.
void RaceStaleLogin(Episode& episode);
/// Lists and revocations see the first session of a namespace outside its user's slot.
void ScatterNamespace(Episode& episode);
/// Under `on-reuse revoke`, the use of an old id ends the session in whichever shard it is.
void ReuseOldId(Episode& episode);
/// A revocation that is repeated on another route ends no later login, although its first copy
/// arrives when the partition heals.
void RepeatRevocation(Episode& episode);
/// A delayed revocation ends no login after its client has repeated it through another node.
void RepeatRevocationElsewhere(Episode& episode);
/// No failover or power failure undoes a logout, REVOKE, or a revocation for token reuse.
void RevokeFinally(Episode& episode);
/// EXCEPT spares its session or is refused, also after a slot move has separated it from its id.
void SpareDevice(Episode& episode);
/// EXCEPT with an old id spares a session that has since gone from shard to shard.
void SpareTraveller(Episode& episode);
/// Logouts and deletes work at maxmemory.
void DeleteWhenFull(Episode& episode);

// admission_episodes.cc

/// A command that is refused for memory or disk space has left no trace in any shard.
void RefuseWithoutTrace(Episode& episode);
/// A login that waits behind another request does not outlive a revocation from that time.
void QueueLogin(Episode& episode);

// block_episodes.cc

/// Once SESSION.BLOCK has replied, the user has no session and gets none, in any shard. The audit
/// log has the block once, and names the account of each login.
void RaceBlock(Episode& episode);
/// No fault brings back a block that was lifted.
void LiftBlock(Episode& episode);
/// SESSION.REVOKEMATCH ends exactly the matching sessions, also those that change shards.
void RevokeMatches(Episode& episode);

// update_episodes.cc

/// Once SESSION.UPDATE has replied, all of the user's sessions have the change, also those that
/// change shards meanwhile. No failover or power failure undoes it.
void UpdateAllSessions(Episode& episode);
/// SEEN leaves out exactly the updated fields, even one that the session lacked, after a failover
/// that has lost the version that was seen, and after a restart of the session.
void SaveAfterUpdate(Episode& episode);
/// SEEN protects an update from a request that has seen an earlier one, which a failover has lost.
void SaveAfterLostUpdate(Episode& episode);
/// A power failure undoes no update, although the policy does not ask for fsync.
void UpdateFinally(Episode& episode);
/// Of two updates with the same IFVER, exactly one succeeds, and SESSION.READ shows it.
void UpdateByHandle(Episode& episode);

// stream_episodes.cc

/// A waiting XREAD misses no entry, although its stream fails over or changes shards.
void AwaitStreamEntry(Episode& episode);
/// A waiting XREADGROUP goes on through a failover or a slot migration. Each surviving entry that
/// nobody has acknowledged can still be read or claimed, also if its reply was lost.
void WorkInGroup(Episode& episode);

// device_episodes.cc

/// No fault, rotation or slot migration loses a binding or its newest cookie, or lets a proof be
/// replayed. A refresh finds its session in any shard.
void RefreshDevice(Episode& episode);

// remember_episodes.cc

/// A remembered session outlives its token wherever it moves, and is one device for all the tabs
/// that resume it. Whatever ends it ends its secret.
void ResumeInTabs(Episode& episode);
/// Under `on-limit reject`, timed-out devices in any shard give way to their user's logins, and
/// running sessions do not.
void LogInBesideTimedOut(Episode& episode);

// preset_episodes.cc

/// Keeps changing the presets of the namespaces that episodes share.
void ChangePresets(World& world);
/// Advances the store time of all shards beyond the idle timeout of aal3, three times.
void SkipIdleTimeouts(World& world);
/// A laxer preset undoes no logout or update of a session that had expired under a stricter one.
void OutlivePreset(Episode& episode);

// database_episodes.cc

/// Of two databases that store a namespace's first sessions at once, one gets it in all shards. No
/// fault or slot migration undoes that, or an operator's change of the binding.
void RaceForDatabase(Episode& episode);

// phone_episodes.cc

/// Under `repeat-rotation`, a token can repeat its renewal through any fault, and do nothing else.
/// The successors that its repeats have retired are reuse.
void LoseRefreshReplies(Episode& episode);
/// Once any node has answered a use of the successor, the previous token is reuse.
void RaceFirstUse(Episode& episode);

// login_episodes.cc

/// Concurrent logins and rotations respect the session limit. Only a failover may exceed it, by one
/// session. Evictions that it interrupts resume.
void RaceForCap(Episode& episode);
/// A login names the session that it evicts, also while slots move or a listing waits for it.
void NameEvicted(Episode& episode);
/// No failover undoes an eviction under a session limit.
void EvictFinally(Episode& episode);
/// A login that is refused evicts no session.
void RefuseLogin(Episode& episode);
/// The pages of LIST and SCAN together show every session of a scattered namespace.
void PageThroughSessions(Episode& episode);
/// SCAN lists every user's session, although ROTATE TO takes it from shard to shard.
void ScanWhileRotating(Episode& episode);
/// A SAVE for a session that has ended reaches no later session of its id, in any namespace.
void SaveLate(Episode& episode);
/// Rows, keys and sessions that were synced and replicated are never lost.
void WriteDurably(Episode& episode);

// read_episodes.cc

/// A read at any node reflects every change and logout that was confirmed before the read began,
/// even at a replica that has missed the change, a handover or a migration.
void ReadEverywhere(Episode& episode);
/// A read at a replica extends the session.
void ExtendAtReplica(Episode& episode);
/// The policy anon-unread ends a session even if it changes shards, and spares one that any node
/// has read.
void ReadFirstAtReplica(Episode& episode);

// command_episodes.cc

/// Random session commands, alone and in pipelines, are answered as by a single server.
void SendPipelines(Episode& episode);
/// Session commands in transactions and scripts behave as on a single server, or are rejected
/// without any effect.
void SendAtomically(Episode& episode);

// connection_episodes.cc: the state of a connection holds at whichever node executes its commands.

/// Concurrent increments under WATCH lose no update.
void RaceWithWatch(Episode& episode);
/// The replies to a long pipeline for several shards and databases come in order.
void SendDeepPipeline(Episode& episode);
/// A subscriber at any node receives a message and a key event exactly once.
void Subscribe(Episode& episode);
/// The session channel reports a login, a password check and an end once each, and no renewal or
/// move.
void HearLogins(Episode& episode);
/// Forwarding gives an account no further rights.
void UseAccount(Episode& episode);
/// A transaction that a cluster may refuse is executed once, or not at all.
void SendMixedTransaction(Episode& episode);
/// A blocked client that has disconnected pops nothing.
void AbandonBlockingPop(Episode& episode);

}  // namespace cloakroom
