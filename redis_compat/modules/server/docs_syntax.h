#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// An element of `arguments` in COMMAND DOCS. redis-cli derives its hints from these.
struct DocArgument {
  std::string name;
  std::string type;   // string, integer, double, key, pattern, unix-time, pure-token, oneof, block
  std::string token;  // the word before the value; empty: none
  int key_spec = -1;  // for keys: index of the key specification
  bool optional = false;
  bool multiple = false;
  bool multiple_token = false;         // the token is repeated with each value
  std::vector<DocArgument> arguments;  // for oneof and block

  friend bool operator==(const DocArgument&, const DocArgument&) = default;
};

/// Parses the notation of CommandSpec::syntax:
///
///   key value             arguments in order; their names determine the types
///   EX seconds            a word in capitals is a token. It is a flag if it is alone. Otherwise
///                         it belongs to what follows: in brackets up to the next token, elsewhere
///                         to one word
///   [a | b]               optional, one of; <a | b> one of, not optional
///   [a ...]               optional, any number; if it repeats the words before it, as in
///                         (field value [field value ...]), those become `multiple`
///   FIELDS n f v ...      a count, and as many elements
///
/// Every text gives some tree. Brackets that are not closed end with the text.
[[nodiscard]] std::vector<DocArgument> ParseDocSyntax(std::string_view syntax);

}  // namespace cloakroom
