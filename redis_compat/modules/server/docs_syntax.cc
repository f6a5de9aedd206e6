#include "redis_compat/modules/server/docs_syntax.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cloakroom {
namespace {

using Arguments = std::vector<DocArgument>;

constexpr std::string_view kRepeat = "...";
constexpr int kDepthMax = 32;

bool IsAmong(std::string_view token, std::initializer_list<std::string_view> list) {
  return std::find(list.begin(), list.end(), token) != list.end();
}

/// Whether a word of the syntax is a token, which is an upper-case keyword.
bool IsToken(std::string_view token) {
  if (token == "=" || token == "~") return true;
  const auto lower = [](char c) { return c >= 'a' && c <= 'z'; };
  const auto upper = [](char c) { return c >= 'A' && c <= 'Z'; };
  return std::none_of(token.begin(), token.end(), lower) &&
         std::any_of(token.begin(), token.end(), upper);
}

std::string TypeOf(std::string_view name) {
  if (name.starts_with("unix-time")) return "unix-time";
  if (IsAmong(name, {"key", "newkey", "source", "destination"})) return "key";
  if (name == "pattern") return "pattern";
  if (name.starts_with("num") || name.ends_with("-slot") || name.ends_with("port") ||
      name.ends_with("-epoch"))
    return "integer";
  if (IsAmong(
          name,
          {"maxage",    "seconds",  "milliseconds", "count",     "numkeys",   "numfields",
           "n",         "s",        "ms",           "offset",    "increment", "decrement",
           "index",     "index1",   "index2",       "db",        "cursor",    "ttl",
           "frequency", "protover", "timeout",      "client-id", "slot",      "version",
           "limit",     "start",    "end",          "max",       "grace",     "destination-db"}))
    return "integer";
  return "string";
}

DocArgument Leaf(std::string_view token) {
  DocArgument argument;
  if (IsToken(token)) {
    argument.type = "pure-token";
    argument.token = token;
    for (const char c : token)
      argument.name += c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c;
  } else {
    argument.name = token;
    argument.type = TypeOf(token);
  }
  return argument;
}

bool IsPureToken(const DocArgument& argument) { return argument.type == "pure-token"; }

/// Builds a group of arguments, named by joining the names of its members.
DocArgument Group(std::string_view type, Arguments arguments) {
  DocArgument group;
  group.type = type;
  for (const DocArgument& argument : arguments) {
    if (!group.name.empty()) group.name += '_';
    group.name += argument.name;
  }
  group.arguments = std::move(arguments);
  return group;
}

/// Returns a single argument as it is, and several as a block.
DocArgument AsBlock(Arguments arguments) {
  if (arguments.size() == 1) return std::move(arguments[0]);
  return Group("block", std::move(arguments));
}

/// Attaches a token to its values. In `n f v ...`, the names after the count become a repeated
/// block.
DocArgument WithToken(const DocArgument& token, Arguments values) {
  if (values.size() > 2 && values[0].type == "integer" && values.back().multiple) {
    values.back().multiple = false;
    DocArgument counted = AsBlock({std::next(values.begin()), values.end()});
    counted.multiple = true;
    values = {values[0], std::move(counted)};
  }
  DocArgument argument = AsBlock(std::move(values));
  argument.token = token.token;
  return argument;
}

/// Joins each token with the arguments that follow it, at most `args_max`.
Arguments BindTokens(Arguments flat, size_t args_max) {
  Arguments bound;
  for (size_t i = 0; i < flat.size(); ++i) {
    size_t end = i + 1;
    // An optional argument does not belong to a token before it.
    while (IsPureToken(flat[i]) && end < flat.size() && end - i <= args_max &&
           flat[end].token.empty() && !flat[end].optional)
      ++end;
    if (end == i + 1) {
      bound.push_back(std::move(flat[i]));
    } else {
      const auto first = flat.begin() + static_cast<std::ptrdiff_t>(i);
      bound.push_back(
          WithToken(*first, {std::next(first), flat.begin() + static_cast<std::ptrdiff_t>(end)}));
      i = end - 1;
    }
  }
  return bound;
}

class Parser {
 public:
  explicit Parser(std::string_view text) : rest_(text) { Advance(); }

  Arguments ParseAll() {
    Arguments flat;
    while (!token_.empty()) {
      ParseInto(flat, 0);
      // A closing bracket without an opening one, or a bar outside brackets, is skipped.
      if (!token_.empty()) Advance();
    }
    return BindTokens(std::move(flat), 1);
  }

 private:
  /// Moves the next bracket, bar, `...` or word of the text to token_. At the end, token_ is empty.
  void Advance() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(' '), rest_.size()));
    size_t size = std::min(rest_.find_first_of(" []<>|"), rest_.size());
    if (size == 0 && !rest_.empty()) size = 1;
    token_ = rest_.substr(0, size);
    rest_.remove_prefix(size);
  }

  /// Parses a sequence until a bar, a closing bracket or the end.
  void ParseInto(Arguments& flat, int depth) {
    while (!token_.empty() && !IsAmong(token_, {"|", "]", ">"})) {
      if (token_ == kRepeat) {
        if (!flat.empty()) flat.back().multiple = true;
        Advance();
      } else if ((token_ == "[" || token_ == "<") && depth < kDepthMax) {
        const bool optional = token_ == "[";
        Advance();
        AddGroup(flat, optional, depth + 1);
      } else {
        flat.push_back(Leaf(token_));
        Advance();
      }
    }
  }

  /// Parses and adds a bracketed group. If the group repeats the preceding arguments, marks them as
  /// repeatable instead.
  void AddGroup(Arguments& flat, bool optional, int depth) {
    std::vector<Arguments> alternatives;
    while (true) {
      Arguments sequence;
      ParseInto(sequence, depth);
      if (!sequence.empty()) alternatives.push_back(std::move(sequence));
      if (token_ != "|") break;
      Advance();
    }
    if (!token_.empty()) Advance();  // skip the closing bracket
    if (alternatives.empty()) return;
    if (alternatives.size() == 1 && MarkRepeated(flat, alternatives[0])) return;

    Arguments bound;
    for (Arguments& sequence : alternatives) bound.push_back(Alternative(std::move(sequence)));
    DocArgument group = bound.size() == 1 ? std::move(bound[0]) : Group("oneof", std::move(bound));
    group.optional = group.optional || optional;
    flat.push_back(std::move(group));
  }

  /// Converts a sequence into one argument. If it has no token, `...` at its end repeats all of it.
  static DocArgument Alternative(Arguments sequence) {
    const bool repeated = sequence.back().multiple;
    const bool tokens = std::any_of(sequence.begin(), sequence.end(), IsPureToken);
    if (repeated && !tokens) sequence.back().multiple = false;
    DocArgument argument = AsBlock(BindTokens(std::move(sequence), SIZE_MAX));
    if (repeated && !tokens) argument.multiple = true;
    return argument;
  }

  /// If `sequence` is `a b ...` and `flat` ends in `a b`, marks `a b` as repeatable and returns
  /// true.
  static bool MarkRepeated(Arguments& flat, const Arguments& sequence) {
    if (!sequence.back().multiple || sequence.size() > flat.size()) return false;
    Arguments once = sequence;
    once.back().multiple = false;
    const auto first = flat.end() - static_cast<std::ptrdiff_t>(once.size());
    if (!std::equal(once.begin(), once.end(), first, flat.end())) return false;
    const bool token_too = IsPureToken(once[0]);
    flat.erase(first, flat.end());
    DocArgument repeated = AsBlock(BindTokens(std::move(once), SIZE_MAX));
    repeated.multiple = true;
    repeated.multiple_token = token_too && repeated.type != "pure-token";
    flat.push_back(std::move(repeated));
    return true;
  }

  std::string_view rest_;
  std::string_view token_;
};

/// Numbers the keys in order. Keys of the same name have the same specification.
void NumberKeys(Arguments& arguments, std::vector<std::string>& names) {
  for (DocArgument& argument : arguments) {
    if (argument.type == "key") {
      const auto known = std::find(names.begin(), names.end(), argument.name);
      argument.key_spec = static_cast<int>(known - names.begin());
      if (known == names.end()) names.push_back(argument.name);
    }
    NumberKeys(argument.arguments, names);
  }
}

}  // namespace

std::vector<DocArgument> ParseDocSyntax(std::string_view syntax) {
  Arguments arguments = Parser(syntax).ParseAll();
  std::vector<std::string> names;
  NumberKeys(arguments, names);
  return arguments;
}

}  // namespace cloakroom
