#pragma once

#include <cstdint>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/connections/connection.h"
#include "store/base/slot_set.h"

namespace cloakroom {

/// Tells the turn where a request is executed, on a node of a cluster. Forwarding implements it.
class Forwarder {
 public:
  enum class Verdict : uint8_t {
    kHere,       // the request is to be executed here
    kWait,       // it must wait for replies of the primary: see ReplyWriter::Answered
    kForwarded,  // the primary gets it
    kPaused,     // it must wait for the end of CLIENT PAUSE, or until a slot has moved
    kElsewhere,  // another node must get it: the client's own node will see to that
  };
  /// Whether a request is surely to be executed here: it has one key, which this node serves, and
  /// no reply must come before its own. Otherwise Take decides.
  [[nodiscard]] bool IsPlainlyHere(const Connection& connection, const CommandSpec& spec,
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
  /// Decides about the next request of a client.
  ///   command  nullptr: unknown, or the request is malformed
  ///   bytes    the whole request
  ///   first_key  see Dispatcher::Prepared
  [[nodiscard]] virtual Verdict Take(Connection& connection, const Command* command, Args words,
                                     const KeyRef& first_key, std::string_view bytes) = 0;
  /// Tells the primary that has a client's blocking command to end the wait.
  virtual void Unblock(Connection& connection) = 0;

 protected:
  ~Forwarder() = default;

  // What IsPlainlyHere goes by.
  const SlotSet* held_ = nullptr;  // see ClusterControl::held_slots; nullptr if this is no primary
  bool misroutes_ = false;         // whether the dispatcher refuses the last request
  SlotSet owned_;                  // the slots of this node's shard; valid if held_ is set
};

}  // namespace cloakroom
