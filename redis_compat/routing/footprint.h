#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "store/base/hash.h"

namespace cloakroom {

class Registry;
class SessionSpace;
class SharedScripts;

/// Describes what a command touches, to detect pipelined commands that can observe each other
/// across slots. Commands of one slot share a channel and so stay in order anyway. A footprint may
/// overstate conflicts.
struct Footprint {
  enum Kind : uint16_t {
    kTokens = 1 << 0,  // uses a session whose user it does not name
    kLogins = 1 << 1,  // names every user and token that it affects
    kLists = 1 << 2,   // lists or revokes sessions
    kSessions = kTokens | kLogins | kLists,
    kClaims = 1 << 4,   // claims unique values
    kLookups = 1 << 5,  // finds a user by a unique value
    kFriendReads = 1 << 6,
    kFriendWrites = 1 << 7,
  };
  uint16_t kinds = 0;
  uint16_t conflicts = 0;  // the kinds of command that it must not overlap with
  /// Hashes of the command's users, tokens and unique values. Two commands that share one conflict
  /// if either is `remote`, which means that it uses its names outside its own slot.
  std::vector<uint64_t> names{};
  bool remote = false;
  /// The namespace in which the command may store a session outside the user's slot. Empty: any.
  std::optional<std::string_view> scatters{};
  /// Commands with the same slot never conflict. No value: the command has no slot, or its effects
  /// in other slots may still be pending when its primary executes the next command.
  std::optional<uint32_t> slot{};

  void AddName(std::string_view name) { names.push_back(HashBytes(name, 0)); }
};

/// The forwarding node's state for computing footprints. If a pointer is null, assume the worst.
struct FootprintContext {
  const Registry& registry;
  const TopologySettings& settings;
  const SessionSpace* sessions = nullptr;  // has the current policies
  const SharedScripts* scripts = nullptr;
};

/// A CommandSpec::footprint that does not depend on the arguments.
template <uint16_t kKinds, uint16_t kConflicts = 0>
Footprint FixedFootprint(Args /*args*/, const FootprintContext& /*context*/) {
  return {.kinds = kKinds, .conflicts = kConflicts};
}

}  // namespace cloakroom
