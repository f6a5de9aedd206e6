#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "store/cluster/rpc/row_calls.h"

namespace cloakroom {

/// Reads users in other shards, for commands that have found them in this shard's part of the
/// index.
class UserLookups {
 public:
  UserLookups(RpcContext& context, RowCalls& calls) : context_(context), calls_(calls) {}

  /// Asks the home of a user for the row, if that has the value of the index entry `name.rest`.
  ///   returns  kDone, kLacks or kSilent. nullptr: the client is woken, and calls this again
  [[nodiscard]] const RowAnswer* Find(uint64_t client, const RowName& name);
  /// Called when a client's command has ended in any way.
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
