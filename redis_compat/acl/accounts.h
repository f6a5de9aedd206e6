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

/// The users of a server, and which of them each client is. There always is the user `default`.
class Accounts {
 public:
  /// `steady` reads the clock of clients' ages.
  Accounts(ServerControl& server, const Registry& registry, std::function<TimeMs()> steady);

  [[nodiscard]] const AclUsers& users() const { return users_; }
  /// nullptr: there is no such user.
  [[nodiscard]] const AclUser* Find(std::string_view name) const;
  [[nodiscard]] const AclUser& default_user() const { return *default_; }

  /// Adds, replaces and removes users. nullptr removes one, but never `default`. Their clients have
  /// the new rights at once. Closes the clients of a removed user, and subscribers of channels that
  /// are no longer allowed. O(clients).
  ///   self  the client that has asked for it, which is closed only after its reply
  void Change(const AclUsers& changes, PubSub& pubsub, const ClientState& self = {});

  /// Remembers which passwords of `users` end in a line break, which their hashes do not show.
  void NoteLineBreaks(const AclUsers& users);
  /// Whether `user` has such a password, as far as this process has seen it set or tried.
  [[nodiscard]] bool HasLineBreak(const AclUser& user) const;

  // Who a client is.

  /// Makes the client the default user, who is logged in if that needs no password.
  void LogOut(ClientState& client) const;
  /// Logs the client in if the user is on and has the password. Otherwise logs the failure, and the
  /// client stays who it is. The time tells nothing about the password, nor whether the user
  /// exists.
  [[nodiscard]] bool LogIn(ClientState& client, std::string_view name, std::string_view password);
  /// Logs in a client that has proved its name in another way, such as by a certificate.
  ///   returns  false, and changes nothing, if there is no such user or it is off
  [[nodiscard]] bool LogIn(ClientState& client, std::string_view name) const;
  /// Gives a client the user as which another node has logged it in. If this node has not heard of
  /// that user yet, the client may do nothing until it has. It never exceeds its `ceiling`.
  void Adopt(ClientState& client, std::string_view name) const;

  // What a client may do.

  /// The error for a command that the client lacks a right for, which is also logged. No value: it
  /// may run it. Precondition: the client has `rights`, and `args` fit the command's arity.
  [[nodiscard]] std::optional<Error> Refusal(const ClientState& client, const Command& command,
                                             Args args, CheckedAt at);
  /// As Refusal, for any user, and without a trace.
  [[nodiscard]] std::optional<Denial> Check(const AclUser& user, const Command& command,
                                            Args args) {
    return permissions_.Check(user, command, args);
  }
  /// Adds an entry to the log.
  void LogDenial(const ClientState& client, DenialReason reason, std::string_view object,
                 std::string_view user, CheckedAt at);

  [[nodiscard]] DenialLog& log() { return log_; }

 private:
  ServerControl& server_;
  const Registry& registry_;
  const std::function<TimeMs()> steady_;
  AclUsers users_;
  AclUserPtr default_;
  std::set<std::string> with_line_break_;  // hashes of passwords
  Permissions permissions_;
  DenialLog log_;
};

/// The command, key, channel or namespace that `denial` is about. `*` stands for all namespaces.
[[nodiscard]] std::string_view DeniedObject(const Denial& denial, const Command& command,
                                            Args args);

}  // namespace cloakroom
