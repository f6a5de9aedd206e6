#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/server_control.h"
#include "store/base/function_ref.h"
#include "store/env/clock.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The connections to the primary and to replicas, in the shape of clients: CLIENT LIST shows them,
/// and CLIENT KILL ends them.
class PeerNodes {
 public:
  /// `replication` is nullptr if the server has none. `take_id` numbers a connection.
  PeerNodes(Clock& clock, const Shard& shard, Replication* replication,
            std::function<uint64_t()> take_id)
      : clock_(clock), shard_(shard), replication_(replication), take_id_(std::move(take_id)) {}

  void ForEach(FunctionRef<void(ClientState&)> visit);
  /// Ends the connections that match `filter`, and returns how many.
  size_t Kill(const ClientFilter& filter);
  /// Remembers the user of a client that has become a replica.
  void NoteUser(const ClientState& replica);

 private:
  void End(const ClientState& peer);

  Clock& clock_;
  const Shard& shard_;
  Replication* const replication_;
  const std::function<uint64_t()> take_id_;
  std::map<uint64_t, std::string> users_;  // of replicas, by the id of their client
  uint64_t primary_id_ = 0;  // of the connection to the primary; 0: it has no number yet
};

}  // namespace cloakroom
