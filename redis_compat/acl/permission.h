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

/// Why something was refused. Of the reasons of several selectors, the later one here is told.
enum class DenialReason : uint8_t { kCommand, kKey, kChannel, kNamespace, kAuth };

struct Denial {
  DenialReason reason = DenialReason::kCommand;
  /// The word that is the key, channel or namespace. 0: the command, or namespaces in general.
  size_t word = 0;
};

/// Decides whether users may run commands. It remembers where each command has its keys, channels
/// and namespace.
class Permissions {
 public:
  /// No value: `user` may run the command. The namespace of a token is not checked here.
  ///   precondition  `args` fit the arity of `command`
  ///   cost          O(keys * patterns)
  [[nodiscard]] std::optional<Denial> Check(const AclUser& user, const Command& command, Args args);

 private:
  enum class Subject : uint8_t {
    kUnknown,  // not looked up yet
    kNothing,
    kKeys,
    kChannel,         // word 1
    kChannels,        // all words from 1 on
    kPatterns,        // of channels, from word 1 on
    kNamespace,       // word 1; all namespaces if there is no such word
    kSomeNamespaces,  // which ones, only the handler finds out
    kAllAccounts,     // what they share: see IsTenant
  };
  struct Facts {
    Subject subject = Subject::kUnknown;
    std::optional<uint8_t> use;  // of all keys; no value: it depends on the words
  };

  [[nodiscard]] const Facts& FactsOf(const Command& command);
  [[nodiscard]] std::optional<Denial> Check(const Selector& selector, const Command& command,
                                            Args args);

  std::vector<Facts> facts_;  // by Command::id
  std::vector<size_t> keys_;
};

/// Whether `user` may run `command` on the sessions of `ns`.
[[nodiscard]] bool MayUseNamespace(const AclUser& user, const Command& command,
                                   std::string_view ns);
/// Whether `command`, which lists keys, may show `key` to `user`.
[[nodiscard]] bool MayListKey(const AclUser& user, const Command& command, Args args,
                              std::string_view key);
/// Whether `command`, which has a key, may read any other, as SORT does by its patterns.
[[nodiscard]] bool MayReadAllKeys(const AclUser& user, const Command& command, Args args);
/// Whether a key pattern lets `user` read `key`. The ceiling is left to the forwarding node.
[[nodiscard]] bool MayReadKey(const AclUser& user, std::string_view key);
/// Whether PUBSUB shows `user` the subscribers of a channel, or of a pattern.
[[nodiscard]] bool MayListChannel(const AclUser& user, std::string_view channel);
[[nodiscard]] bool MayListPattern(const AclUser& user, std::string_view pattern);

// A user with neither namespaces nor keys is one for monitoring, and passes the following checks.

/// Whether INFO and events show `user` anything about `ns`.
[[nodiscard]] bool MayWatchNamespace(const AclUser& user, std::string_view ns);
/// Whether `user` may receive or publish a message, as far as the key or namespace goes that it
/// reports. That concerns session channels, keyspace notifications and invalidations.
[[nodiscard]] bool MayWatchMessage(const AclUser& user, std::string_view channel,
                                   std::string_view payload);
/// Whether the client's account has only some of the keys or namespaces. What all accounts share is
/// then not for it to change.
[[nodiscard]] bool IsTenant(const ClientState& client);

}  // namespace cloakroom
