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

/// Which shards execute a command in a cluster, and how their replies become one. By default, the
/// owner of the keys' slot executes it, and keys of several slots are refused. The folder routing
/// has the functions that several commands share.
struct Routing {
  enum class Scope : uint8_t {
    kKeys,
    kFirstKey,  // the owner of the first key, which sends its value on to the owner of the second
    kCursor,    // all shards in turn: each call goes to the slot that `locate` finds in the cursor
    kAllShards,
  };
  /// When a command that all shards have answered is repeated, because a session has changed shards
  /// meanwhile. It is always repeated if a slot has.
  enum class OnTransit : uint8_t { kNever, kFewTimes, kUntilTimeout };

  // Where it is executed.

  Scope scope = Scope::kKeys;
  /// The slot of a command without keys. No value: any shard can execute it.
  std::optional<uint32_t> (*locate)(Args args) = nullptr;
  /// For a command about the namespace in argument 1: whether all shards must execute it, because
  /// a user's data may be in any of them. If it writes, argument 2 is the user.
  bool (*is_scattered)(const Topology& topology, Args args) = nullptr;
  /// Divides a command whose keys are in several slots.
  std::vector<CommandPart> (*split)(const CommandSpec& spec, Args args) = nullptr;
  /// What one shard gets when all are asked. nullptr: the client's arguments.
  std::vector<std::string> (*args_for)(uint32_t shard, Args args) = nullptr;
  /// Whether the client accepts a reply without some shards. Unreachable ones are not asked then.
  bool (*allows_partial)(Args args) = nullptr;
  /// When all shards are asked, dedicated ones are too, and their errors are ignored.
  bool asks_dedicated = false;
  /// Whether it is forwarded even for a cluster-aware client, which would otherwise get MOVED.
  bool (*is_never_redirected)(Args args) = nullptr;

  // How several replies become one.

  /// The reply if all shards have succeeded. nullptr: MergeByType.
  std::string (*merge)(const ShardReplies& replies) = nullptr;
  /// The reply if a shard has failed, or if the shards disagree on the slot owners. No value: the
  /// shard's error, or PARTIAL if another shard has executed the command.
  std::optional<std::string> (*merge_failed)(const ShardReplies& replies) = nullptr;

  // When all shards are asked again.

  OnTransit on_transit = OnTransit::kNever;
  /// Whether no session in transit could change these replies. nullptr: one could.
  bool (*is_complete)(const ShardReplies& replies) = nullptr;
  /// Whether the replies cannot be merged, although the shards agree on the slot owners.
  bool (*needs_repeat)(const ShardReplies& replies) = nullptr;
  /// The reply counts changes, so it includes those of earlier attempts.
  bool sums_attempts = false;

  // What it waits for.

  bool shows_topology = false;    // waits until the node has a topology
  bool awaits_writes = false;     // concerns the client's earlier writes, also forwarded ones
  bool asks_other_shard = false;  // only a primary can do so, even for a read
  bool delivers_later = false;    // its change reaches another shard while its reply is held
  /// Set if the command may start a job with another shard. It then ends on that node, whoever owns
  /// its slot meanwhile, and gets this error if the node is no longer the primary.
  std::string_view lost_job_error{};

  [[nodiscard]] constexpr bool asks_all() const { return scope == Scope::kAllShards; }
  [[nodiscard]] constexpr bool has_cursor() const { return scope == Scope::kCursor; }
  [[nodiscard]] constexpr bool sends_value() const { return scope == Scope::kFirstKey; }
  [[nodiscard]] constexpr bool may_scatter() const { return is_scattered != nullptr; }
  [[nodiscard]] bool IsScattered(const Topology& topology, Args args) const {
    return may_scatter() && args.size() > 1 && is_scattered(topology, args);
  }
  [[nodiscard]] bool AllowsPartial(Args args) const {
    return allows_partial != nullptr && allows_partial(args);
  }
  [[nodiscard]] bool IsNeverRedirected(Args args) const {
    return is_never_redirected != nullptr && is_never_redirected(args);
  }
};

/// For Routing::is_never_redirected.
inline bool WhateverArgs(Args /*args*/) { return true; }

inline constexpr Routing kToAllShards{.scope = Routing::Scope::kAllShards};

}  // namespace cloakroom
