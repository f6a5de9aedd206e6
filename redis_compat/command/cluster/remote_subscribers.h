#pragma once

#include <cstdint>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "redis_compat/command/job_table.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// What this node knows about the subscribers at the other nodes of its cluster.
class RemoteSubscribers {
 public:
  virtual ~RemoteSubscribers() = default;

  /// Starts a short job that fetches the changes that all responsive nodes have made until now.
  ///   returns  kNoJob if there is no other node
  [[nodiscard]] virtual JobId Refresh() = 0;
  [[nodiscard]] virtual uint64_t SubscribersOf(Topic topic, std::string_view name) const = 0;
  /// Visits each channel or pattern once for every node at which it has subscribers.
  virtual void ForEach(Topic topic, FunctionRef<void(std::string_view name)> visit) const = 0;
  /// The number of subscriptions that a message from this node reaches. If it is published
  /// `by_all_shards`, each primary counts only the nodes that it serves: see EventRelay::Publish.
  [[nodiscard]] virtual uint64_t ReceiversOf(std::string_view channel, bool sharded,
                                             bool by_all_shards) const = 0;
};

}  // namespace cloakroom
