#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

namespace cloakroom {

/// What a run counts, to show that it has happened.
enum class SlotsEvent : uint8_t {
  kShardMade,  // besides the first
  kShardLeft,
  kMove,      // a transfer of slots has succeeded
  kDrain,     // a shard of weight 0 has handed over its last slot
  kReweigh,   // to a weight above 0
  kStop,      // people have stopped a transfer that was under way
  kResume,    // people have let slots move again
  kThrottle,  // a large message was sent under a limit of the bandwidth
  kRead,
  kWrite,
  kLogout,
  kLogin,            // of a visitor whose user belongs to another shard
  kSharedCommand,    // on a key that several clients use
  kSwap,             // a compare-and-set has succeeded
  kUnknownOutcome,   // the answer to a command on a shared key was lost
  kLostCommand,      // a failover has lost a command that was answered without a promise
  kLargeMoved,       // a large value was found whole in another shard
  kLargeChanged,     // while its slot was being sent
  kSpentMoved,       // a spent token was refused by another shard
  kMarkMoved,        // another shard has refused a login from before REVOKE ALL
  kPolicyMoved,      // a shard has a policy that was set while it had no slots
  kFlushInMove,      // FLUSHALL has reached a shard while it sent or got slots
  kRevokeAllInMove,  // REVOKEALL has reached a shard while it sent or got slots
  kPolicyInMove,     // a policy has reached a shard while it sent or got slots
  kKill,
  kPowerCut,
  kHang,
  kCutLinks,
  kVirtualMs,
};

/// The result of one seed.
struct SlotsSimulation {
  std::string problem;  // a broken promise; empty: none
  std::array<uint64_t, static_cast<size_t>(SlotsEvent::kVirtualMs) + 1> counts{};

  void Count(SlotsEvent event, uint64_t times = 1) { counts[static_cast<size_t>(event)] += times; }
  void Add(const SlotsSimulation& other);
  [[nodiscard]] std::string Text() const;
  /// The smallest count. 0 means that something did not happen.
  [[nodiscard]] uint64_t Least() const;
};

struct SlotsOptions {
  bool trace = false;
  bool only_shared_keys = false;  // there are no other clients than those of SharedKeyClients
};

/// Runs nodes that join and leave, so that shards come and go and slots move between them. People
/// drain and reweigh shards, stop and resume the moves, limit their bandwidth, and flush all data.
/// Clients use keys and sessions on whichever node serves them. Meanwhile processes are killed and
/// hang, the power fails, messages are lost, late and repeated, and links are cut. It checks that
///   - no two nodes serve one slot, and none sends faster than its limit;
///   - a client's own order is kept, and an ended session stays so: see slots_clients.h;
///   - keys that several clients use are linearizable: see shared_key_clients.h;
///   - large values arrive whole: see large_value_clients.h;
///   - spent tokens, revocations and policies hold in each shard: see user_clients.h;
///   - no token of a visitor works twice, and none is lost: see login_clients.h.
/// After the last fault the shards must have their shares of the slots. Each key and session must
/// be in exactly one shard, and end when it should.
[[nodiscard]] SlotsSimulation SimulateSlots(uint64_t seed, const SlotsOptions& options = {});

}  // namespace cloakroom
