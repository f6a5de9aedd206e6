#pragma once

#include <cstdint>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/connections/connection.h"
#include "store/base/slot_set.h"

namespace cloakroom {

/// Decides which node of a cluster executes a request. Implemented by Forwarding.
class Forwarder {
 public:
  enum class Verdict : uint8_t {
    kHere,       // execute the request locally
    kWait,       // wait for earlier forwarded replies: see ReplyWriter::Answered
    kForwarded,  // the request was forwarded
    kPaused,     // wait for the end of CLIENT PAUSE, or for a route: see await::Slot
    kElsewhere,  // close the channel, so that the forwarding node routes the request again
  };
  /// The fast path: true if the request has a single key that this node serves, and no forwarded
  /// reply must precede its own. Otherwise Take decides.
  [[nodiscard]] bool IsLocalFastPath(const Connection& connection, const CommandSpec& spec,
                                     const KeyRef& first_key) const {
    const Routing& routing = spec.routing;
    const bool is_plain = (spec.flags & (kMovableKeys | kPrimaryOnly)) == 0 &&
                          !routing.asks_all() && !routing.may_scatter() && !routing.delivers_later;
    const ClientState& client = connection.client;
    const uint32_t slot = first_key.position.slot;
    return held_ != nullptr && !misroutes_ && is_plain && spec.keys.first == spec.keys.last &&
           first_key.bytes.data() != nullptr && !client.multi.is_open &&
           !client.route.queues_for_primary && connection.route == nullptr && owned_[slot] &&
           !(*held_)[slot];
  }
  /// Routes a client's next request, and forwards it if necessary.
  ///   command    nullptr if the request is unknown or malformed
  ///   first_key  see Dispatcher::Prepared
  ///   bytes      the whole encoded request
  [[nodiscard]] virtual Verdict Take(Connection& connection, const Command* command, Args args,
                                     const KeyRef& first_key, std::string_view bytes) = 0;
  /// Asks the primary to end the wait of the client's forwarded blocking command.
  virtual void Unblock(Connection& connection) = 0;

 protected:
  ~Forwarder() = default;

  // The inputs of IsLocalFastPath, maintained by the subclass.
  const SlotSet* held_ = nullptr;  // see ClusterControl::held_slots; nullptr on a non-primary
  bool misroutes_ = false;         // whether a routing error is pending in the dispatcher
  SlotSet owned_;                  // the slots of this node's shard; valid if held_ is set
};

}  // namespace cloakroom
