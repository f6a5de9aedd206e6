#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// An element of `arguments` in COMMAND DOCS. redis-cli derives its hints from these.
struct DocArgument {
  std::string name;
  std::string type;   // string, integer, double, key, pattern, unix-time, pure-token, oneof, block
  std::string token;  // the keyword before the value, if any
  int key_spec = -1;  // for keys: index of the key specification
  bool optional = false;
  bool multiple = false;
  bool multiple_token = false;         // the token is repeated with each value
  std::vector<DocArgument> arguments;  // the members of a oneof or block

  friend bool operator==(const DocArgument&, const DocArgument&) = default;
};

/// Parses the notation of CommandSpec::syntax:
///
///   key value          arguments in order; their names determine the types
///   EX seconds         an upper-case name is a token, and a flag if it stands alone. Otherwise it
///                      covers the next argument, or in brackets everything up to the next token
///   [a | b]            an optional choice; <a | b> is a required choice
///   [a ...]            optional and repeatable. If it repeats the preceding arguments, as in
///                      (field value [field value ...]), those become `multiple`
///   FIELDS n f v ...   a count, followed by that many elements
///
/// Never fails: unclosed brackets end with the text.
[[nodiscard]] std::vector<DocArgument> ParseDocSyntax(std::string_view syntax);

}  // namespace cloakroom
