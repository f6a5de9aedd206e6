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
#include "redis_compat/connections/iteration.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "redis_compat/forwarding/client_routes.h"
#include "redis_compat/forwarding/primaries.h"
#include "redis_compat/forwarding/slot_router.h"
#include "redis_compat/forwarding/transaction_plan.h"

namespace cloakroom {

/// Lets a client send any command to any node of a cluster. A command that needs a primary is
/// forwarded to the shard that owns its keys, over one channel per client and shard. A command
/// about this node or the connection is executed locally. Local and multi-shard commands first wait
/// for the replies to all earlier requests.
///
/// MULTI queues its commands locally. EXEC forwards the whole transaction, or one part to each
/// shard. WATCH is forwarded, and if its channel is lost, the next EXEC replies with a null.
class Forwarding final : public Forwarder {
 public:
  using Open = Primaries::Open;

  static constexpr TimeMs kAwareWaitMs = 2000;  // a cluster-aware client's wait for a primary

  /// Initially this node does not consider itself the primary.
  Forwarding(const ServerEnv& env, Iteration& iteration, Dispatcher& dispatcher,
             ServerControl& control, const Settings& settings, Open open, Primaries::Accept accept,
             Primaries::Keeps keeps);
  Forwarding(const Forwarding&) = delete;
  Forwarding& operator=(const Forwarding&) = delete;

  // Cluster events and state. Not to be called during an iteration.

  /// Called when `shard` has a new primary or none. `is_here` is true if it is this node.
  void PrimaryChanged(ShardId shard, bool is_here);
  [[nodiscard]] ShardId led_shard() const { return primaries_.led_shard(); }
  void TopologyChanged();
  /// Called when a channel can be opened again, such as after a link has reconnected.
  void LinkIsUp() { routes_.Retry(); }
  /// Whether this node is the primary that an incoming channel is meant for. If so, records in
  /// `greeting` whether the client's last write was lost.
  [[nodiscard]] bool Admit(ClientGreeting& greeting) const;
  [[nodiscard]] bool is_here() const { return primaries_.is_here(); }
  [[nodiscard]] const SlotRouter& router() const { return router_; }
  [[nodiscard]] const ChannelContext::Counters& counters() { return routes_.counters(); }

  // Called by Iteration and the server.

  [[nodiscard]] Verdict Take(Connection& connection, const Command* command, Args args,
                             const KeyRef& first_key, std::string_view bytes) override;
  void Unblock(Connection& connection) override;
  /// Called before each iteration.
  void BeginIteration() { primaries_.loopback().Deliver(); }
  /// Sends the requests forwarded in this iteration. Returns whether another is needed at once.
  [[nodiscard]] bool EndIteration();
  /// Closes the channels of a connection that is about to be destroyed.
  void Leave(Connection& connection) { routes_.Leave(connection); }

 private:
  void UpdateIteration();
  [[nodiscard]] Verdict AwaitTopology(Connection& connection, const Command& command);
  [[nodiscard]] bool LacksRight(const ClientState& client, const Command* command, Args args) const;
  [[nodiscard]] bool ClientCannotRoute(const ClientState& client, const Command* command,
                                       Args args) const;
  [[nodiscard]] bool GoesToPrimary(const Connection& connection, const Command* command,
                                   Args args) const;
  [[nodiscard]] bool ReadsHere(const Connection& connection, const CommandSpec& spec,
                               Args args) const;
  [[nodiscard]] bool QueueNeedsPrimary(const ClientState& client) const;
  [[nodiscard]] Verdict TakeAtReader(Connection& connection, const Command& command, Args args,
                                     const KeyRef& first_key, std::string_view bytes);
  [[nodiscard]] Verdict TakeForPrimary(Connection& connection, const Command& command, Args args,
                                       const KeyRef& first_key, std::string_view bytes);
  [[nodiscard]] Verdict TakeExec(Connection& connection, const Command& command, Args args);
  [[nodiscard]] FootprintContext footprint_context() const;
  [[nodiscard]] TransactionPlan PlanOf(const Connection& connection) const;
  [[nodiscard]] Verdict TakeIfOwned(ClientState& client, std::span<const uint32_t> slots);
  /// Whether the command has started a cross-shard job here. It must then finish on this node, even
  /// if its slot moves.
  [[nodiscard]] static bool HasBegun(const ClientState& client, const Command& command) {
    return client.wait.has_call() && !command.spec->routing.lost_job_error.empty();
  }
  [[nodiscard]] Verdict RunHere(Connection& connection, const Command* command, bool for_primary);
  [[nodiscard]] Verdict TakeMultiShard(Connection& connection, const Command& command, Args args,
                                       SlotRouter::Route to, std::string_view bytes);
  [[nodiscard]] Verdict TakeUnforwardable(Connection& connection, const Command* command, Args args,
                                          const KeyRef& first_key);
  [[nodiscard]] Verdict ForwardTo(Connection& connection, ShardId shard, const Command& command,
                                  Args args, SlotRouter::Route to, std::string_view bytes);
  [[nodiscard]] Verdict Refuse(Connection& connection, const Command* command, std::string error);
  [[nodiscard]] Verdict Misroute(std::string error);
  [[nodiscard]] bool AwaitsPrimary(const ClientState& client, const CommandSpec& spec, Args args,
                                   const KeyRef& first_key);
  [[nodiscard]] bool IsHeld(uint32_t slot) const { return held_ != nullptr && (*held_)[slot]; }
  [[nodiscard]] bool AnyHeld() const { return held_ != nullptr && held_->any(); }
  [[nodiscard]] bool IsPaused(bool repeatable) const;
  [[nodiscard]] bool Count(ClientState& client, const Command& command);

  Clock& clock_;
  Iteration& iteration_;
  Dispatcher& dispatcher_;
  ServerControl& control_;
  const Settings& settings_;
  SlotRouter router_;
  Primaries primaries_;
  ClientRoutes routes_;
  int64_t no_topology_us_ = 0;  // when requests began to wait for the first topology
};

}  // namespace cloakroom
