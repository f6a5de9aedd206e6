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
  std::string id;         // the name itself, unless it is somebody's email, username or label
  std::string field{};    // id, email, username or label; empty: nobody has the name
  std::string refusal{};  // why the server has not looked the name up among the records
  std::string caveat{};   // why the search by label may have missed somebody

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

  /// False also if the account may not list sessions.
  [[nodiscard]] bool HasSessions(const std::string& id);
  /// Checks that `user` having no sessions means that the person is logged out.
  ///   errors  kNotFound  it is an email that matches nobody, and the person may have another id
  [[nodiscard]] Result<void> CheckIsLoggedOut(const NamedUser& user);

  /// The id for a terminal, with the user's label if there is one.
  [[nodiscard]] std::string Labelled(const std::string& id);
  /// Says in a sentence how a name that is not an id was understood.
  [[nodiscard]] std::string Explain(const NamedUser& user) const;
  void Tell(const NamedUser& user) const { warn_(Explain(user)); }

 private:
  [[nodiscard]] Result<NamedUser> FindRecord(const std::string& name);
  /// Adds what the labels say to the result of FindRecord.
  [[nodiscard]] Result<NamedUser> FindLabel(NamedUser user);
  [[nodiscard]] bool HasHistory(const std::string& id);
  [[nodiscard]] bool IsBlocked(const std::string& id);
  [[nodiscard]] Result<std::string> IdWith(const std::string& field, const std::string& value);

  Conversation& server_;
  const std::string ns_;
  const std::function<void(const std::string&)> warn_;
};

}  // namespace cloakroom
