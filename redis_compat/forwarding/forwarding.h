#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/forwarder.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/turn.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/forwarding/client_routes.h"
#include "redis_compat/forwarding/primaries.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/forwarding/transaction_plan.h"

namespace cloakroom {

/// Lets clients of any node of a cluster send any command. What only a primary can answer is
/// forwarded to the shard that owns the keys, over one channel for each client and shard. What
/// concerns this node or the connection is executed here, after the replies to the requests before
/// it. If a command asks several shards, it waits for earlier replies, too.
///
/// MULTI is executed here, and so the queue is here, too. EXEC sends the whole transaction, or each
/// shard its part. The primary watches keys for the client. If the channel is lost, the next EXEC
/// answers a null.
class Forwarding final : public Forwarder {
 public:
  using Open = Primaries::Open;

  static constexpr TimeMs kAwareWaitMs = 2000;  // a cluster-aware client's wait for a primary

  /// At first, another node is taken for the primary.
  Forwarding(const ServerEnv& env, Turn& turn, Dispatcher& dispatcher, ServerControl& control,
             const Settings& settings, Open open, Primaries::Accept accept, Primaries::Keeps keeps);
  Forwarding(const Forwarding&) = delete;
  Forwarding& operator=(const Forwarding&) = delete;

  // For those who know the cluster. Not to be called during a turn.

  /// Called when another node has become the primary of `shard`, or when there is none any more.
  ///   is_here  whether this node is the primary
  void PrimaryChanged(ShardId shard, bool is_here);
  [[nodiscard]] ShardId led_shard() const { return primaries_.led_shard(); }
  /// Called when the topology is another one.
  void TopologyChanged();
  /// Called when a channel can be opened again, as after a link was lost.
  void LinkIsUp() { routes_.Retry(); }
  /// Whether this node is the primary that a channel is meant for. If so, notes in the greeting
  /// whether the client's last write is lost.
  [[nodiscard]] bool Admit(ClientGreeting& greeting) const;
  [[nodiscard]] bool is_here() const { return primaries_.is_here(); }
  [[nodiscard]] const SlotRouter& router() const { return router_; }
  [[nodiscard]] const ChannelContext::Counters& counters() { return routes_.counters(); }

  // For the turn and the server.

  [[nodiscard]] Verdict Take(Connection& connection, const Command* command, Args words,
                             const KeyRef& first_key, std::string_view bytes) override;
  void Unblock(Connection& connection) override;
  /// Called before each turn.
  void BeginTurn() { primaries_.loopback().Deliver(); }
  /// Sends what the turn has forwarded. Returns whether the next turn should begin at once.
  [[nodiscard]] bool EndTurn();
  /// Ends the channel of a connection that is about to be destroyed.
  void Leave(Connection& connection) { routes_.Leave(connection); }

 private:
  void TellTurn();
  [[nodiscard]] Verdict AwaitTopology(Connection& connection, const Command& command);
  [[nodiscard]] bool LacksRight(const ClientState& client, const Command* command,
                                Args words) const;
  [[nodiscard]] bool HasNoPlace(const ClientState& client, const Command* command,
                                Args words) const;
  [[nodiscard]] bool GoesToPrimary(const Connection& connection, const Command* command,
                                   Args words) const;
  [[nodiscard]] bool ReadsHere(const Connection& connection, const CommandSpec& spec,
                               Args words) const;
  [[nodiscard]] bool QueueNeedsPrimary(const ClientState& client) const;
  [[nodiscard]] Verdict TakeAtReader(Connection& connection, const Command& command, Args words,
                                     const KeyRef& first_key, std::string_view bytes);
  [[nodiscard]] Verdict TakeForPrimary(Connection& connection, const Command& command, Args words,
                                       const KeyRef& first_key, std::string_view bytes);
  [[nodiscard]] Verdict TakeExec(Connection& connection, const Command& command, Args words);
  [[nodiscard]] FootprintContext footprint_context() const;
  [[nodiscard]] TransactionPlan PlanOf(const Connection& connection) const;
  [[nodiscard]] Verdict TakeBoundSlots(ClientState& client, std::span<const uint32_t> slots);
  /// Whether this node has begun the command's job. It ends here, whoever owns the slot meanwhile.
  [[nodiscard]] static bool HasBegun(const ClientState& client, const Command& command) {
    return client.wait.has_call() && !command.spec->routing.lost_job_error.empty();
  }
  [[nodiscard]] Verdict RunHere(Connection& connection, const Command* command, bool for_primary);
  [[nodiscard]] Verdict TakeOfMany(Connection& connection, const Command& command, Args words,
                                   SlotRouter::Route to, std::string_view bytes);
  [[nodiscard]] Verdict TakeBound(Connection& connection, const Command* command, Args words,
                                  const KeyRef& first_key);
  [[nodiscard]] Verdict ForwardTo(Connection& connection, ShardId shard, const Command& command,
                                  Args words, SlotRouter::Route to, std::string_view bytes);
  [[nodiscard]] Verdict Refuse(Connection& connection, const Command* command, std::string error);
  [[nodiscard]] Verdict Misroute(std::string error);
  [[nodiscard]] bool AwaitsPrimary(const ClientState& client, const CommandSpec& spec, Args words,
                                   const KeyRef& first_key);
  [[nodiscard]] bool IsHeld(uint32_t slot) const { return held_ != nullptr && (*held_)[slot]; }
  [[nodiscard]] bool AnyHeld() const { return held_ != nullptr && held_->any(); }
  [[nodiscard]] bool IsPaused(bool repeatable) const;
  [[nodiscard]] bool Count(ClientState& client, const Command& command);

  Clock& clock_;
  Turn& turn_;
  Dispatcher& dispatcher_;
  ServerControl& control_;
  const Settings& settings_;
  SlotRouter router_;
  Primaries primaries_;
  ClientRoutes routes_;
  int64_t blind_us_ = 0;  // since when requests wait for the topology
};

}  // namespace cloakroom
