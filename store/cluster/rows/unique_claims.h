#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/cluster/rows/outbox.h"
#include "store/cluster/rpc/row_calls.h"
#include "store/rows/user_row.h"

namespace cloakroom {

/// Claims a unique value in the index before the user's row gets it. A command holds an in-memory
/// lock on the user while it waits for other shards. `client` parameters are client ids.
class UniqueClaims {
 public:
  UniqueClaims(RpcContext& context, RowCalls& calls, Outbox& outbox)
      : context_(context), calls_(calls), outbox_(outbox) {}

  /// Whether a command may change a user. If not, the client is woken when the lock is free.
  [[nodiscard]] bool MayWrite(uint64_t client, const RowKey& user);

  /// Claims values for a user. If this shard can decide alone, `batch` gets the index entries.
  /// Otherwise the client is woken when there is an outcome, and calls this again.
  ///   precondition  MayWrite
  ///   values        ascending by field, which prevents deadlock
  ///   returns       whether the row may be written, in `batch`
  ///   errors        TAKEN, TRYAGAIN, kNoMemory
  [[nodiscard]] Result<bool> Claim(uint64_t client, const RowKey& user,
                                   std::span<const UniqueValue> values, WriteBatch& batch);
  /// Called when a client's command ends for any reason. Frees its unused claims.
  void EndCommand(uint64_t client);

  /// Whether a command has claimed the index entry `name.rest` for the user, or is claiming it.
  [[nodiscard]] bool IsClaimed(const RowName& name) const;

  /// Gives each open claim an outbox entry, unless the log is full, so that restoring a snapshot
  /// taken now frees the values. Returns false if a user's slot is held, and the caller must retry.
  [[nodiscard]] bool LogOpenClaims();

  /// Voids the claims for slots that this shard has lost. Their commands go to the new owner.
  void OnTopologyChanged();
  void Clear();
  /// Frees the locks of commands that have ended.
  void Step();
  [[nodiscard]] bool idle() const { return ended_.empty(); }

 private:
  struct Lock {
    RowKey user;
    uint64_t client = 0;  // 0: the command has ended
    std::vector<UniqueValue> values{};
    size_t asked = 0;  // how many of `values` were requested
    int64_t until_us = 0;
    std::optional<Result<void>> outcome{};
    std::vector<uint64_t> waiting{};  // other clients

    [[nodiscard]] RowName NameOf(size_t value) const {
      return {user.name().ns, user.name().user, values[value].index.bytes};
    }
  };

  [[nodiscard]] Result<bool> ClaimHere(const RowKey& user, std::span<const UniqueValue> values,
                                       WriteBatch& batch) const;
  void ClaimNext(Lock& lock);
  void Ask(Lock& lock, RowRequest request, bool pauses_first = false);
  void OnAnswer(Lock& lock, const RowRequest& request, const RowAnswer& answer);
  void End(Lock& lock, Result<void> outcome);
  void Unlock(Lock& lock);

  RpcContext& context_;
  RowCalls& calls_;
  Outbox& outbox_;
  std::map<std::string, Lock> locks_;         // by the key of the user
  std::map<uint64_t, std::string> users_;     // keys of locks_, by client
  std::map<uint64_t, int64_t> deadlines_us_;  // by client; includes the wait for a lock
  std::vector<std::string> ended_;            // the keys of the locks without a client
};

}  // namespace cloakroom
