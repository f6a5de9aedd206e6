#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"

namespace cloakroom {

struct CommandPart;
struct CommandSpec;
struct ShardReplies;
struct Topology;

/// Which shards execute a command in a cluster, and how their replies are merged. By default, the
/// owner of the keys' slot executes it, and keys in several slots are refused. The split and merge
/// functions that several commands share are in redis_compat/routing.
struct Routing {
  enum class Scope : uint8_t {
    kKeys,
    kFirstKey,  // the owner of the first key, which sends its value on to the owner of the second
    kCursor,    // one shard per call: the owner of the slot that `locate` finds in the cursor
    kAllShards,
  };
  /// How long a command for all shards is retried if a session moved between shards while it ran.
  /// It is always retried if a slot moved.
  enum class OnTransit : uint8_t { kNever, kFewTimes, kUntilTimeout };

  // Where the command runs.

  Scope scope = Scope::kKeys;
  /// The slot of a command without keys. No value: any shard can execute it.
  std::optional<uint32_t> (*locate)(Args args) = nullptr;
  /// For a command on the namespace in argument 1: whether all shards must execute it, because a
  /// user's data may be in any of them. If the command writes, argument 2 is the user.
  bool (*is_scattered)(const Topology& topology, Args args) = nullptr;
  /// For a command that asks all shards: whether argument 1 is a pattern that matches only keys of
  /// its own slot. A script can then call the command as if that were a key.
  bool (*is_confined)(Args args) = nullptr;
  /// Splits a command whose keys are in several slots.
  std::vector<CommandPart> (*split)(const CommandSpec& spec, Args args) = nullptr;
  /// The arguments for one shard when all shards are queried. nullptr: the client's arguments.
  std::vector<std::string> (*args_for)(uint32_t shard, Args args) = nullptr;
  /// Whether the client accepts a partial result. If so, unreachable shards are skipped.
  bool (*allows_partial)(Args args) = nullptr;
  /// Whether a query of all shards includes dedicated shards, whose errors are ignored.
  bool asks_dedicated = false;
  /// Whether to forward the command even for a cluster-aware client, instead of replying MOVED.
  bool (*is_never_redirected)(Args args) = nullptr;

  // How the replies are merged.

  /// The reply if all shards have succeeded. nullptr: MergeByType.
  std::string (*merge)(const ShardReplies& replies) = nullptr;
  /// The reply if a shard has failed, or if the shards disagree on the slot owners. No value: the
  /// shard's error, or PARTIAL if another shard has executed the command.
  std::optional<std::string> (*merge_failed)(const ShardReplies& replies) = nullptr;

  // When a command for all shards is retried.

  OnTransit on_transit = OnTransit::kNever;
  /// The user whose sessions count for that, if the key only contains the name. nullptr: the key.
  std::string (*user_in_key)(std::string_view key) = nullptr;
  /// Whether the replies are final even if sessions are in transit. nullptr: they never are.
  bool (*is_complete)(const ShardReplies& replies) = nullptr;
  /// Whether the replies cannot be merged, although the shards agree on the slot owners.
  bool (*needs_repeat)(const ShardReplies& replies) = nullptr;
  /// The reply counts changes (see CountIn), so it includes those of earlier attempts.
  bool sums_attempts = false;

  // What the command waits for.

  bool shows_topology = false;    // waits until the node has a topology
  bool awaits_writes = false;     // concerns the client's earlier writes, also forwarded ones
  bool asks_other_shard = false;  // queries another shard, so even a read needs the primary
  bool delivers_later = false;    // its change reaches another shard while its reply is held
  /// Set if the command may start a job with another shard. It then completes on the same node
  /// even if its slot moves, and fails with this error if that node is no longer the primary.
  std::string_view lost_job_error{};

  [[nodiscard]] constexpr bool asks_all() const { return scope == Scope::kAllShards; }
  [[nodiscard]] constexpr bool has_cursor() const { return scope == Scope::kCursor; }
  [[nodiscard]] constexpr bool sends_value() const { return scope == Scope::kFirstKey; }
  [[nodiscard]] constexpr bool may_scatter() const { return is_scattered != nullptr; }
  [[nodiscard]] bool IsScattered(const Topology& topology, Args args) const {
    return may_scatter() && args.size() > 1 && is_scattered(topology, args);
  }
  [[nodiscard]] bool IsConfined(Args args) const {
    return is_confined != nullptr && is_confined(args);
  }
  [[nodiscard]] bool AllowsPartial(Args args) const {
    return allows_partial != nullptr && allows_partial(args);
  }
  [[nodiscard]] bool IsNeverRedirected(Args args) const {
    return is_never_redirected != nullptr && is_never_redirected(args);
  }
};

/// For Routing::is_never_redirected.
inline bool Always(Args /*args*/) { return true; }

inline constexpr Routing kToAllShards{.scope = Routing::Scope::kAllShards};

}  // namespace cloakroom
