#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "store/cluster/rpc/row_calls.h"

namespace cloakroom {

/// Reads user rows from other shards, for commands that found the user in the local index.
class UserLookups {
 public:
  UserLookups(RpcContext& context, RowCalls& calls) : context_(context), calls_(calls) {}

  /// Requests a user's row from its shard, provided that it has the indexed value `name.rest`.
  ///   returns  kDone, kLacks or kTimedOut. nullptr: the client is woken, and calls this again
  [[nodiscard]] const RowAnswer* Find(uint64_t client, const RowName& name);
  /// Called when a client's command ends for any reason.
  void EndCommand(uint64_t client);

  /// Forgets the commands whose slots this shard has lost. They go to the new owner.
  void OnTopologyChanged();
  void Clear() { lookups_.clear(); }

 private:
  struct Lookup {
    RowRequest request;
    std::optional<RowAnswer> answer{};
  };

  RpcContext& context_;
  RowCalls& calls_;
  std::map<uint64_t, Lookup> lookups_;  // by the id of the client
};

}  // namespace cloakroom
