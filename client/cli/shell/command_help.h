#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/resp/reply_reader.h"

namespace cloakroom {

/// Command documentation for `help` and tab completion.
class CommandHelp {
 public:
  /// Builds the help from a COMMAND DOCS reply.
  explicit CommandHelp(const ReplyTree& docs);
  /// Builds the help from the tool's built-in command table, for when COMMAND DOCS is unavailable.
  explicit CommandHelp(const Registry& registry);

  /// Returns the help for a command ("config set") or a group ("@hash"), or an overview for "".
  ///   errors  kNotFound  there is no such topic
  [[nodiscard]] Result<std::string> About(const std::string& topic) const;

  /// Returns the sorted completions of the last argument in `line`, matching its case.
  [[nodiscard]] std::vector<std::string> Completions(const std::string& line) const;

  /// Returns the syntax of the command that starts `line`. Empty if the command or its
  /// subcommand is missing or unknown.
  [[nodiscard]] std::string SyntaxOf(const std::string& line) const;

 private:
  struct Page {
    std::string syntax;  // without the name
    std::string summary;
    std::string group;
    bool has_subcommands = false;
  };
  using Pages = std::map<std::string, Page>;  // keyed by name, such as "GET" or "CONFIG SET"

  void Add(const ReplyTree& docs);
  void Add(const Command& command);
  /// Returns the page for the command or subcommand that starts `args`, or nullptr.
  [[nodiscard]] const Pages::value_type* Find(const std::vector<std::string>& args) const;
  [[nodiscard]] std::string Overview() const;

  Pages pages_;
};

}  // namespace cloakroom
