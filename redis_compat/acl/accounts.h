#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "redis_compat/acl/denial_log.h"
#include "redis_compat/acl/permission.h"
#include "redis_compat/acl/user.h"
#include "redis_compat/command/client_state.h"
#include "redis_compat/command/server_control.h"
#include "store/base/result.h"

namespace cloakroom {

class PubSub;

/// A server's ACL accounts, which always include `default`. Authenticates and authorizes clients.
class Accounts {
 public:
  /// `steady` reads the clock that measures client ages.
  Accounts(ServerControl& server, const Registry& registry, std::function<TimeMs()> steady);

  [[nodiscard]] const AclUsers& users() const { return users_; }
  /// Returns nullptr if there is no such account.
  [[nodiscard]] const AclUser* Find(std::string_view name) const;
  [[nodiscard]] const AclUser& default_user() const { return *default_; }
  [[nodiscard]] bool IsQueueWorker(std::string_view name) const {
    const AclUser* const user = Find(name);
    return user != nullptr && user->is_queue_worker;
  }

  /// Adds, replaces and removes accounts. A nullptr entry removes an account, but never
  /// `default`. New permissions apply to connected clients immediately. Disconnects the clients
  /// of removed accounts, and subscribers to channels that are no longer allowed. O(clients).
  ///   self  the requesting client, which is disconnected only after its reply
  void Change(const AclUsers& changes, PubSub& pubsub, const ClientState& self = {});

  /// Records which passwords in `users` end in a line break, since their hashes cannot show that.
  void RecordLineBreaks(const AclUsers& users);
  /// Whether `user` is known, from rules or login attempts, to have a password ending in CR or LF.
  [[nodiscard]] bool HasLineBreak(const AclUser& user) const;

  // Authentication.

  /// Resets the client to the default account, and authenticates it if that needs no password.
  void LogOut(ClientState& client) const;
  /// Authenticates the client if the account is enabled and the password matches. Otherwise
  /// logs the failure and leaves the client unchanged. The timing reveals neither the password
  /// nor whether the account exists.
  [[nodiscard]] bool LogIn(ClientState& client, std::string_view name, std::string_view password);
  /// Authenticates a client that proved its identity in another way, such as by certificate.
  ///   returns  false, changing nothing, if the account is missing or disabled
  [[nodiscard]] bool LogIn(ClientState& client, std::string_view name) const;
  /// Binds a forwarded client to the account that another node authenticated. The client has no
  /// permissions until this node knows that account, and never more than its `ceiling`.
  void Adopt(ClientState& client, std::string_view name) const;

  // Authorization.

  /// Returns nullopt if the client may run the command. Otherwise logs the denial and returns its
  /// error. Precondition: the client's `rights` are set, and `args` match the command's arity.
  [[nodiscard]] std::optional<Error> Refusal(const ClientState& client, const Command& command,
                                             Args args, CheckedAt at);
  /// Like Refusal, but for any account, and without logging.
  [[nodiscard]] std::optional<Denial> Check(const AclUser& user, const Command& command,
                                            Args args) {
    return permissions_.Check(user, command, args);
  }
  /// Adds an entry to the ACL LOG.
  void LogDenial(const ClientState& client, DenialReason reason, std::string_view object,
                 std::string_view user, CheckedAt at);

  [[nodiscard]] DenialLog& log() { return log_; }

 private:
  ServerControl& server_;
  const Registry& registry_;
  const std::function<TimeMs()> steady_;
  AclUsers users_;
  AclUserPtr default_;
  std::set<std::string> with_line_break_;  // hashes of passwords that end in CR or LF
  Permissions permissions_;
  DenialLog log_;
};

/// Returns the command, key, channel or namespace that was denied. `*` means all namespaces.
[[nodiscard]] std::string_view DeniedObject(const Denial& denial, const Command& command,
                                            Args args);

}  // namespace cloakroom
