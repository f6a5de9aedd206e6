#include "redis_compat/script/lua_patterns.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <cstring>
#include <lua.hpp>
#include <string_view>

#include "redis_compat/script/script_state.h"

namespace cloakroom {
namespace {

// Matching is recursive, and at most as deep as the pattern is long.
constexpr size_t kPatternBytesMax = size_t{16} << 10;
constexpr size_t kStepsBetweenHooks = 100'000;

std::string_view StringAt(lua_State* lua, int index) {
  size_t size = 0;
  const char* const text = luaL_checklstring(lua, index, &size);
  return {text, size};
}

std::string_view PatternArgument(lua_State* lua) {
  const std::string_view pattern = StringAt(lua, 2);
  if (pattern.size() > kPatternBytesMax)
    luaL_error(lua, "the pattern has %d bytes, at most %d are allowed",
               static_cast<int>(pattern.size()), static_cast<int>(kPatternBytesMax));
  return pattern;
}

/// Whether `c` is in the Lua character class `name`, such as %a or %d.
bool IsInClass(unsigned char c, unsigned char name) {
  const auto unless_upper = [name](int is) { return (is != 0) != (name < 'a'); };
  switch (name | 0x20) {
    case 'a':
      return unless_upper(std::isalpha(c));
    case 'c':
      return unless_upper(std::iscntrl(c));
    case 'd':
      return unless_upper(std::isdigit(c));
    case 'l':
      return unless_upper(std::islower(c));
    case 'p':
      return unless_upper(std::ispunct(c));
    case 's':
      return unless_upper(std::isspace(c));
    case 'u':
      return unless_upper(std::isupper(c));
    case 'w':
      return unless_upper(std::isalnum(c));
    case 'x':
      return unless_upper(std::isxdigit(c));
    case 'z':
      return unless_upper(c == 0 ? 1 : 0);
    default:
      return c == name;
  }
}

/// Whether `c` is in a character set. `members` is the text between the brackets.
bool IsInSet(unsigned char c, std::string_view members) {
  const bool is_negated = members.starts_with('^');
  const auto at = [members](size_t i) -> unsigned char {
    return i < members.size() ? members[i] : ']';
  };
  for (size_t i = is_negated ? 1 : 0; i < members.size();) {
    const size_t size = at(i) == '%' ? 2 : at(i + 1) == '-' && i + 2 < members.size() ? 3 : 1;
    if (size == 2 ? IsInClass(c, at(i + 1)) : at(i) <= c && c <= at(i + size - 1))
      return !is_negated;
    i += size;
  }
  return is_negated;
}

/// Matches patterns against one text. As in Lua 5.1, a NUL ends a pattern.
class PatternMatcher {
 public:
  PatternMatcher(lua_State* lua, std::string_view text)
      : lua_(lua), steps_(ScriptState::Of(lua).pattern_steps), text_(text) {}

  /// Whether `pattern` matches at offset `begin`.
  bool MatchAt(size_t begin, const char* pattern) {
    begin_ = begin;
    count_ = 0;
    return Match(begin, pattern);
  }
  /// Searches for `pattern` from offset `begin`. An anchored pattern must match exactly there.
  bool Search(size_t begin, const char* pattern, bool is_anchored) {
    for (; begin <= text_.size(); ++begin)
      if (const bool matches = MatchAt(begin, pattern); matches || is_anchored) return matches;
    return false;
  }
  /// Counts matching steps, and periodically lets other clients run. Raises an error after SCRIPT
  /// KILL.
  void Spend(size_t steps) {
    if ((steps_ += steps) < kStepsBetweenHooks) [[likely]]
      return;
    steps_ = 0;
    if (const lua_Hook hook = lua_gethook(lua_)) hook(lua_, nullptr);
  }

  // Accessors for the result of the last pattern match.
  [[nodiscard]] size_t begin() const { return begin_; }
  [[nodiscard]] size_t end() const { return end_; }
  [[nodiscard]] bool has_captures() const { return count_ > 0; }
  void PushWhole() const { lua_pushlstring(lua_, text_.data() + begin_, end_ - begin_); }
  /// If the pattern has no captures, the whole match is capture 1.
  void PushCapture(size_t index) const {
    if (index == 0 && count_ == 0) return PushWhole();
    if (index >= count_) luaL_error(lua_, "invalid capture index");
    const Capture& capture = captures_[index];
    if (capture.size == kOpen) luaL_error(lua_, "unfinished capture");
    if (capture.size == kPosition)
      lua_pushinteger(lua_, static_cast<lua_Integer>(capture.begin + 1));
    else
      lua_pushlstring(lua_, text_.data() + capture.begin, capture.size);
  }
  /// Pushes all captures and returns their number.
  [[nodiscard]] int PushCaptures() const {
    const size_t count = std::max<size_t>(count_, 1);
    luaL_checkstack(lua_, static_cast<int>(count), "too many captures");
    for (size_t i = 0; i < count; ++i) PushCapture(i);
    return static_cast<int>(count);
  }

 private:
  // Sentinel values for the size of a capture.
  static constexpr size_t kOpen = SIZE_MAX;
  static constexpr size_t kPosition = SIZE_MAX - 1;
  struct Capture {
    size_t begin;
    size_t size;
  };

  /// The character, class or set with which `pattern` begins.
  [[nodiscard]] std::string_view ItemOf(const char* pattern) {
    if (pattern[0] == '%' && pattern[1] == '\0')
      luaL_error(lua_, "malformed pattern (ends with '%%')");
    if (pattern[0] != '[') return {pattern, pattern[0] == '%' ? size_t{2} : size_t{1}};
    const size_t first = pattern[1] == '^' ? 2 : 1;  // a set's first member may be ']'
    size_t last = first;
    while (last == first || pattern[last] != ']') {
      if (pattern[last] == '\0') luaL_error(lua_, "malformed pattern (missing ']')");
      last += pattern[last] == '%' && pattern[last + 1] != '\0' ? 2 : 1;
    }
    Spend(last);
    return {pattern, last + 1};
  }

  [[nodiscard]] bool Accepts(std::string_view item, char c) {
    Spend(item.size());
    if (item.size() == 1) return item[0] == c || item[0] == '.';
    return item[0] == '%' ? IsInClass(c, item[1]) : IsInSet(c, item.substr(1, item.size() - 2));
  }
  [[nodiscard]] bool AcceptsAt(std::string_view item, size_t at) {
    return at < text_.size() && Accepts(item, text_[at]);
  }

  /// Whether the whole `pattern` matches at offset `at`. Sets end_ on success.
  bool Match(size_t at, const char* pattern) {
    while (*pattern != '\0') {
      Spend(1);
      if (*pattern == '(') return OpenCapture(at, pattern + 1);
      if (*pattern == ')') return CloseCapture(at, pattern + 1);
      if (*pattern == '$' && pattern[1] == '\0') return at == text_.size() && Match(at, "");
      if (const char name = *pattern == '%' ? pattern[1] : '\0';
          name == 'b' || name == 'f' || (name >= '0' && name <= '9')) {
        pattern += 2;
        if (!(name == 'b'   ? TakeBalanced(at, pattern)
              : name == 'f' ? TakeFrontier(at, pattern)
                            : TakeRepetition(at, static_cast<size_t>(name - '1'))))
          return false;
        continue;
      }
      const std::string_view item = ItemOf(pattern);
      pattern += item.size();
      const char quantifier = *pattern;
      if (quantifier == '-') return MatchFewest(at, item, pattern + 1);
      if (quantifier == '*' || quantifier == '+' || quantifier == '?')
        return MatchMost(at, item, quantifier, pattern + 1);
      if (!AcceptsAt(item, at++)) return false;
    }
    end_ = at;
    return true;
  }

  bool MatchFewest(size_t at, std::string_view item, const char* rest) {
    while (!Match(at, rest))
      if (!AcceptsAt(item, at++)) return false;
    return true;
  }

  bool MatchMost(size_t at, std::string_view item, char quantifier, const char* rest) {
    size_t count = 0;
    while ((quantifier != '?' || count == 0) && AcceptsAt(item, at + count)) ++count;
    for (; count > 0; --count)
      if (Match(at + count, rest)) return true;
    return quantifier != '+' && Match(at, rest);
  }

  bool OpenCapture(size_t at, const char* rest) {
    if (count_ == captures_.size()) luaL_error(lua_, "too many captures");
    const bool is_position = *rest == ')';
    captures_[count_++] = {at, is_position ? kPosition : kOpen};
    const bool matches = Match(at, is_position ? rest + 1 : rest);
    if (!matches) --count_;
    return matches;
  }

  bool CloseCapture(size_t at, const char* rest) {
    size_t open = count_;
    while (open > 0 && captures_[open - 1].size != kOpen) --open;
    if (open == 0) luaL_error(lua_, "invalid pattern capture");
    Capture& capture = captures_[open - 1];
    capture.size = at - capture.begin;
    const bool matches = Match(at, rest);
    if (!matches) capture.size = kOpen;
    return matches;
  }

  // Matchers for %b, %f and %1. Each advances its arguments past the matched text.

  bool TakeBalanced(size_t& at, const char*& pattern) {
    if (pattern[0] == '\0' || pattern[1] == '\0') luaL_error(lua_, "unbalanced pattern");
    const char opening = *pattern++;
    const char closing = *pattern++;
    if (at == text_.size() || text_[at++] != opening) return false;
    size_t depth = 1;
    for (; depth > 0 && at < text_.size(); ++at) {
      Spend(1);
      if (text_[at] == closing)
        --depth;
      else if (text_[at] == opening)
        ++depth;
    }
    return depth == 0;
  }

  bool TakeFrontier(size_t at, const char*& pattern) {
    if (*pattern != '[') luaL_error(lua_, "missing '[' after '%%f' in pattern");
    const std::string_view set = ItemOf(pattern);
    pattern += set.size();
    return !Accepts(set, at == 0 ? '\0' : text_[at - 1]) &&
           Accepts(set, at == text_.size() ? '\0' : text_[at]);
  }

  bool TakeRepetition(size_t& at, size_t index) {
    if (index >= count_ || captures_[index].size == kOpen)
      luaL_error(lua_, "invalid capture index");
    const auto [begin, size] = captures_[index];
    if (size > text_.size() - at) return false;
    Spend(size);
    at += size;
    return text_.substr(at - size, size) == text_.substr(begin, size);
  }

  lua_State* const lua_;
  size_t& steps_;
  const std::string_view text_;
  size_t begin_ = 0;
  size_t end_ = 0;
  size_t count_ = 0;
  std::array<Capture, LUA_MAXCAPTURES> captures_;
};

/// The offset at which find and match begin.
size_t StartArgument(lua_State* lua, std::string_view text) {
  const lua_Integer position = luaL_optinteger(lua, 3, 1);
  const lua_Integer size = std::ssize(text);
  return static_cast<size_t>(
      std::clamp<lua_Integer>(position < 0 ? size + position : position - 1, 0, size));
}

int PushNil(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

int PushPositions(lua_State* lua, size_t begin, size_t end) {
  lua_pushinteger(lua, static_cast<lua_Integer>(begin + 1));
  lua_pushinteger(lua, static_cast<lua_Integer>(end));
  return 2;
}

int StringFind(lua_State* lua) {
  const std::string_view text = StringAt(lua, 1);
  const std::string_view pattern = PatternArgument(lua);
  const size_t start = StartArgument(lua, text);
  PatternMatcher matcher(lua, text);
  if (lua_toboolean(lua, 4) != 0 || std::strpbrk(pattern.data(), "^$*+?.([%-") == nullptr) {
    const auto* const found = static_cast<const char*>(
        memmem(text.data() + start, text.size() - start, pattern.data(), pattern.size()));
    const size_t begin = found == nullptr ? text.size() : static_cast<size_t>(found - text.data());
    matcher.Spend(begin - start);
    return found == nullptr ? PushNil(lua) : PushPositions(lua, begin, begin + pattern.size());
  }
  const bool is_anchored = pattern.starts_with('^');
  if (!matcher.Search(start, pattern.data() + is_anchored, is_anchored)) return PushNil(lua);
  const int positions = PushPositions(lua, matcher.begin(), matcher.end());
  return positions + (matcher.has_captures() ? matcher.PushCaptures() : 0);
}

int StringMatch(lua_State* lua) {
  const std::string_view text = StringAt(lua, 1);
  const std::string_view pattern = PatternArgument(lua);
  const bool is_anchored = pattern.starts_with('^');
  PatternMatcher matcher(lua, text);
  return matcher.Search(StartArgument(lua, text), pattern.data() + is_anchored, is_anchored)
             ? matcher.PushCaptures()
             : PushNil(lua);
}

/// The iterator of gmatch. Its upvalues are the text, the pattern, and where to continue.
int NextMatch(lua_State* lua) {
  PatternMatcher matcher(lua, StringAt(lua, lua_upvalueindex(1)));
  const auto start = static_cast<size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
  if (!matcher.Search(start, lua_tostring(lua, lua_upvalueindex(2)), false)) return 0;
  lua_pushinteger(lua, static_cast<lua_Integer>(std::max(matcher.end(), matcher.begin() + 1)));
  lua_replace(lua, lua_upvalueindex(3));
  return matcher.PushCaptures();
}

int StringGmatch(lua_State* lua) {
  StringAt(lua, 1);
  PatternArgument(lua);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, NextMatch, 3);
  return 1;
}

/// Appends gsub's third argument, a string in which %0 to %9 stand for captures.
void AddExpansion(lua_State* lua, PatternMatcher& matcher, luaL_Buffer& out) {
  const std::string_view text = StringAt(lua, 3);
  matcher.Spend(text.size());
  for (const char* next = text.begin(); next < text.end(); ++next) {
    const bool is_escaped = *next == '%';
    if (is_escaped) ++next;  // a trailing '%' escapes the terminating NUL
    if (!is_escaped || *next < '0' || *next > '9') {
      luaL_addchar(&out, *next);
      continue;
    }
    if (*next == '0')
      matcher.PushWhole();
    else
      matcher.PushCapture(static_cast<size_t>(*next - '1'));
    luaL_addvalue(&out);
  }
}

void AddReplacement(lua_State* lua, PatternMatcher& matcher, luaL_Buffer& out) {
  if (lua_isstring(lua, 3) != 0) return AddExpansion(lua, matcher, out);
  if (lua_istable(lua, 3)) {
    matcher.PushCapture(0);
    lua_gettable(lua, 3);
  } else {
    lua_pushvalue(lua, 3);
    lua_call(lua, matcher.PushCaptures(), 1);
  }
  if (lua_toboolean(lua, -1) == 0) {
    lua_pop(lua, 1);
    matcher.PushWhole();
  }
  if (lua_isstring(lua, -1) == 0)
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  luaL_addvalue(&out);
}

int StringGsub(lua_State* lua) {
  const std::string_view text = StringAt(lua, 1);
  const std::string_view pattern = PatternArgument(lua);
  const bool is_anchored = pattern.starts_with('^');
  const int most = luaL_optint(lua, 4, std::ssize(text) + 1);
  luaL_argcheck(lua, lua_isstring(lua, 3) != 0 || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
                "string/function/table expected");
  PatternMatcher matcher(lua, text);
  luaL_Buffer out;
  luaL_buffinit(lua, &out);
  int count = 0;
  size_t copied = 0;
  for (size_t start = 0; count < (is_anchored ? std::min(most, 1) : most) &&
                         matcher.Search(start, pattern.data() + is_anchored, is_anchored);
       ++count) {
    luaL_addlstring(&out, text.data() + copied, matcher.begin() - copied);
    AddReplacement(lua, matcher, out);
    copied = matcher.end();
    start = std::max(matcher.end(), matcher.begin() + 1);
  }
  luaL_addlstring(&out, text.data() + copied, text.size() - copied);
  luaL_pushresult(&out);
  lua_pushinteger(lua, count);
  return 2;
}

}  // namespace

void ReplacePatternFunctions(lua_State* lua) {
  constexpr luaL_Reg kPatternFunctions[] = {{"find", StringFind},     {"match", StringMatch},
                                            {"gmatch", StringGmatch}, {"gfind", StringGmatch},
                                            {"gsub", StringGsub},     {nullptr, nullptr}};
  lua_getglobal(lua, "string");
  luaL_register(lua, nullptr, kPatternFunctions);
  lua_pop(lua, 1);
}

}  // namespace cloakroom
