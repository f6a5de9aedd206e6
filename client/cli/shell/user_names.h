#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "client/cli/connection/conversation.h"

namespace cloakroom {

/// Whom a name stands for.
struct NamedUser {
  std::string name;
  std::string id;          // the name itself, unless it is somebody's email, username or label
  std::string field{};     // id, email, username or label; empty: nobody has the name
  std::string refusal{};   // why the server has not looked the name up among the records
  std::string caveat{};    // why the search by label may have missed somebody
  bool is_denied = false;  // the account may not look among the records or the labels

  [[nodiscard]] bool is_found() const { return !field.empty(); }
};

[[nodiscard]] inline bool LooksLikeEmail(std::string_view name) {
  return name.find('@') != name.npos;
}

/// Finds the user of a namespace whom an operator means by an id, email, username or label.
class UserNames {
 public:
  /// `warn` prints a line beside the command's output.
  UserNames(Conversation& server, std::string ns, std::function<void(const std::string&)> warn)
      : server_(server), ns_(std::move(ns)), warn_(std::move(warn)) {}

  /// Looks among the user records, and then scans the labels, unless the name is a known id.
  ///   errors  see Conversation::Ask, but a missing permission or command is a `refusal`
  ///           kInvalid  the name fits several users; the message lists them
  [[nodiscard]] Result<NamedUser> Find(const std::string& name);
  /// As Find, but a name that has sessions is an id. Tells the operator of any other outcome, and
  /// of a block.
  [[nodiscard]] Result<NamedUser> FindAndTell(const std::string& name);
  /// As FindAndTell, for a command that logs the user out.
  ///   errors  see Find and CheckIsKnown
  [[nodiscard]] Result<NamedUser> FindToLogOut(const std::string& name);

  /// Checks that `user` has a session, history, block or record, so that a logout or block of its
  /// id reaches somebody. If the account may not look for them all, see CheckCanBeId.
  ///   errors  kNotFound  the message says what was looked for, and names --id
  ///           kInvalid  the name is both a blocked id and another user's label
  ///           see Conversation::Ask
  [[nodiscard]] Result<void> CheckIsKnown(const NamedUser& user);
  /// Checks that a name that matches nobody is a plausible id.
  ///   errors  kNotFound  it is an email, and the namespace has other ids
  [[nodiscard]] Result<void> CheckCanBeId(const NamedUser& user);

  /// These include timed-out devices. For errors, see Conversation::Ask.
  [[nodiscard]] Result<bool> HasSessions(const std::string& id);

  /// The id for a terminal, with the user's label if there is one.
  [[nodiscard]] std::string Labelled(const std::string& id);
  /// Says in a sentence how a name that is not an id was understood.
  [[nodiscard]] std::string Explain(const NamedUser& user) const;
  /// Prints that sentence before a change. A blocked id needs none, because it is a known user.
  void Tell(const NamedUser& user);
  /// The kNotFound error for a name that matches nobody, for the reason `why`.
  [[nodiscard]] tl::unexpected<Error> Unknown(const std::string& why);

 private:
  [[nodiscard]] Result<NamedUser> FindRecord(const std::string& name);
  /// Adds what the labels say to the result of FindRecord.
  [[nodiscard]] Result<NamedUser> FindLabel(NamedUser user);
  void TellOfBlock(const NamedUser& user);
  [[nodiscard]] Result<bool> HasHistory(const std::string& id);
  [[nodiscard]] Result<bool> IsBlocked(const std::string& id);
  [[nodiscard]] Result<std::string> IdWith(const std::string& field, const std::string& value);

  Conversation& server_;
  const std::string ns_;
  const std::function<void(const std::string&)> warn_;
};

}  // namespace cloakroom
