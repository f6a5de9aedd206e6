#pragma once

#include <optional>
#include <string>

#include "redis_compat/command/server_control.h"
#include "redis_compat/forwarding/channel_context.h"
#include "redis_compat/forwarding/client_route.h"
#include "redis_compat/forwarding/gathering.h"
#include "store/env/random.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Sends a command or a transaction to several shards. A Gathering on the client's route collects
/// the replies. In all functions, `muted` means that CLIENT REPLY has muted the client.
class Gatherer {
 public:
  Gatherer(Clock& clock, Random& random, const Shard& shard, const Registry& registry,
           const ServerControl& control, const SlotRouter& router, Primaries& primaries)
      : clock_(clock),
        random_(random),
        shard_(shard),
        registry_(registry),
        control_(control),
        router_(router),
        primaries_(primaries) {}

  /// Splits a command by its keys or sends it to all shards, as its Routing says.
  void Ask(ClientRoute& route, const Command& command, Args args, bool muted);
  /// Takes the client's MULTI queue, and sends each shard its part.
  void AskByShards(ClientRoute& route, ClientState& client, uint32_t databases,
                   const FootprintContext& context, bool muted);
  /// See ChannelContext::conclude.
  [[nodiscard]] std::optional<std::string> Conclude(ClientRoute& route, const Gathering& last);

 private:
  void AskByKeys(ClientRoute& route, const Command& command, Args args, bool muted);
  void AskAll(ClientRoute& route, const Command& command, Args args, bool muted, TimeMs delay_ms);
  [[nodiscard]] bool IsReachable(ShardId shard);
  [[nodiscard]] bool SeemsDead(ShardId shard) const;
  [[nodiscard]] std::optional<std::string> ReplyOrRepeat(ClientRoute& route, const Gathering& last);
  [[nodiscard]] bool SendRound(ClientRoute& route, bool muted);

  Clock& clock_;
  Random& random_;
  const Shard& shard_;
  const Registry& registry_;
  const ServerControl& control_;
  const SlotRouter& router_;
  Primaries& primaries_;
};

}  // namespace cloakroom
