#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/registry.h"
#include "redis_compat/resp/reply_reader.h"

namespace cloakroom {

/// What `help` and the Tab key know of commands.
class CommandHelp {
 public:
  /// From the reply to COMMAND DOCS.
  explicit CommandHelp(const ReplyTree& docs);
  /// From the tool's own rows, for accounts and servers without COMMAND DOCS.
  explicit CommandHelp(const Registry& registry);

  /// The text for a command, such as "config set", for a group, such as "@hash", or for "".
  ///   errors  kNotFound  there is no such topic
  [[nodiscard]] Result<std::string> About(const std::string& topic) const;

  /// The words that the last word of `line` may become, sorted. They are in lower case if it is.
  [[nodiscard]] std::vector<std::string> Completions(const std::string& line) const;

  /// The syntax of the command with which `line` begins. Empty: it names none, or no subcommand
  /// yet.
  [[nodiscard]] std::string SyntaxOf(const std::string& line) const;

 private:
  struct Page {
    std::string syntax;  // without the name
    std::string summary;
    std::string group;
    bool has_subcommands = false;
  };
  using Pages = std::map<std::string, Page>;  // by names such as "GET" and "CONFIG SET"

  void Add(const ReplyTree& docs);
  void Add(const Command& command);
  /// The page of the command or subcommand with which `words` begin, or nullptr.
  [[nodiscard]] const Pages::value_type* Find(const std::vector<std::string>& words) const;
  [[nodiscard]] std::string Overview() const;

  Pages pages_;
};

}  // namespace cloakroom
