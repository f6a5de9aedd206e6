#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "redis_compat/acl/user.h"
#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"

namespace cloakroom {

/// Why access was denied. If selectors give different reasons, the highest value is reported.
enum class DenialReason : uint8_t { kCommand, kKey, kChannel, kNamespace, kAuth };

struct Denial {
  DenialReason reason = DenialReason::kCommand;
  /// The index of the denied argument. 0: the command itself, or namespaces in general.
  size_t arg_index = 0;
};

/// Checks whether an account may run a command. Caches, for each command, which arguments are
/// keys, channels or a namespace.
class Permissions {
 public:
  /// Returns nullopt if `user` may run the command. Does not check a token's namespace.
  ///   precondition  `args` match the arity of `command`
  ///   cost          O(keys * patterns)
  [[nodiscard]] std::optional<Denial> Check(const AclUser& user, const Command& command, Args args);

 private:
  enum class Subject : uint8_t {
    kUnknown,  // the command has not been looked up yet
    kNothing,
    kKeys,
    kChannel,         // argument 1 is a channel
    kChannels,        // all arguments are channels
    kPatterns,        // all arguments are channel patterns
    kNamespace,       // argument 1 is a namespace; without it, all namespaces are used
    kSomeNamespaces,  // only the handler knows which namespaces are used
    kAllAccounts,     // state that all accounts share; see IsTenant
  };
  struct CommandTraits {
    Subject subject = Subject::kUnknown;
    std::optional<uint8_t> use;  // the access bits of all keys; nullopt if the arguments decide
  };

  [[nodiscard]] const CommandTraits& TraitsOf(const Command& command);
  [[nodiscard]] std::optional<Denial> Check(const Selector& selector, const Command& command,
                                            Args args);

  std::vector<CommandTraits> traits_;  // indexed by Command::id
  std::vector<size_t> keys_;
};

/// Whether `user` may run `command` on the sessions of `ns`.
[[nodiscard]] bool MayUseNamespace(const AclUser& user, const Command& command,
                                   std::string_view ns);
/// Whether the key-listing `command` may show `key` to `user`.
[[nodiscard]] bool MayListKey(const AclUser& user, const Command& command, Args args,
                              std::string_view key);
/// Whether `user` may read arbitrary keys through `command`, as SORT does with its patterns.
[[nodiscard]] bool MayReadAllKeys(const AclUser& user, const Command& command, Args args);
/// Whether a key pattern lets `user` read `key`. The forwarding node checks the ceiling.
[[nodiscard]] bool MayReadKey(const AclUser& user, std::string_view key);
/// Whether PUBSUB may show `user` the subscribers of a channel or pattern.
[[nodiscard]] bool MayListChannel(const AclUser& user, std::string_view channel);
[[nodiscard]] bool MayListPattern(const AclUser& user, std::string_view pattern);

// An account with neither namespaces nor keys is for monitoring, and may observe all of them.

/// Whether INFO and events may show `user` anything about `ns`.
[[nodiscard]] bool MayWatchNamespace(const AclUser& user, std::string_view ns);
/// Whether `user` has access to the key or namespace that a message reports on, and so may receive
/// or publish it. Applies to session channels, keyspace notifications and invalidations.
[[nodiscard]] bool MayWatchMessage(const AclUser& user, std::string_view channel,
                                   std::string_view payload);
/// Whether the client's account is restricted to some keys or namespaces. Such a tenant may not
/// change state that all accounts share.
[[nodiscard]] bool IsTenant(const ClientState& client);

}  // namespace cloakroom
