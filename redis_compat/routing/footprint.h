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

/// Tells which commands can observe each other although they belong to different slots. Commands of
/// one slot need none, because they share a channel. A footprint may overstate a conflict.
struct Footprint {
  enum Kind : uint16_t {
    kTokens = 1 << 0,  // uses a session whose user it does not name
    kLogins = 1 << 1,  // names all users and tokens that it concerns
    kLists = 1 << 2,   // lists or revokes sessions
    kSessions = kTokens | kLogins | kLists,
    kClaims = 1 << 4,   // claims unique values
    kLookups = 1 << 5,  // finds a user by a unique value
    kFriendReads = 1 << 6,
    kFriendWrites = 1 << 7,
  };
  uint16_t kinds = 0;
  uint16_t conflicts = 0;  // the kinds of command that it must not overlap with
  /// Hashes of its users, tokens and unique values. Two commands that share one conflict if either
  /// is `remote`, which means that it uses its names outside its own slot.
  std::vector<uint64_t> names{};
  bool remote = false;
  /// The namespace in which it may store a session outside the user's slot. Empty: any namespace.
  std::optional<std::string_view> scatters{};
  /// Commands with the same slot never conflict. No value: it has none, or its effects in other
  /// slots may still be pending when its primary executes the next command.
  std::optional<uint32_t> slot{};

  void AddName(std::string_view name) { names.push_back(HashBytes(name, 0)); }
};

/// What the routing node knows. Where a pointer is null, footprints assume the worst.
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
