#include "redis_compat/script/reply_value.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <lua.hpp>

#include "redis_compat/resp/reply_reader.h"
#include "redis_compat/script/script_state.h"
#include "store/base/put.h"

namespace cloakroom {
namespace {

constexpr uint64_t kValuesBetween = 16384;  // limits are checked after this many values

void Need(lua_State* lua, int slots) { luaL_checkstack(lua, slots, "a reply is too deep"); }

void Push(lua_State* lua, std::string_view text) { lua_pushlstring(lua, text.data(), text.size()); }

/// Pushes the table {name = text}.
void PushField(lua_State* lua, const char* name, std::string_view text) {
  lua_createtable(lua, 0, 1);
  Push(lua, text);
  lua_setfield(lua, -2, name);
}

/// Pushes an array of `count` elements.
void PushArray(lua_State* lua, int64_t count, std::string_view& reply) {
  Need(lua, 3);
  lua_createtable(lua, static_cast<int>(std::min<int64_t>(count, INT32_MAX)), 0);
  for (int64_t i = 1; i <= count; ++i) {
    PushReplyValue(lua, reply);
    lua_rawseti(lua, -2, static_cast<int>(i));
  }
}

/// Pushes {map = {}} or {set = {}}. The members of a set are keys.
void PushKeyed(lua_State* lua, const char* name, int64_t count, std::string_view& reply) {
  Need(lua, 4);
  lua_createtable(lua, 0, 1);
  lua_newtable(lua);
  const bool map = name[0] == 'm';
  for (int64_t i = 0; i < count; ++i) {
    PushReplyValue(lua, reply);
    if (map)
      PushReplyValue(lua, reply);
    else
      lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  lua_setfield(lua, -2, name);
}

void PushVerbatim(lua_State* lua, std::string_view bytes) {
  constexpr size_t kFormatBytes = 3;  // a verbatim string begins with its format, as in "txt:"
  Need(lua, 4);
  lua_createtable(lua, 0, 1);
  lua_createtable(lua, 0, 2);
  Push(lua, bytes.substr(kFormatBytes + 1));
  lua_setfield(lua, -2, "string");
  Push(lua, bytes.substr(0, kFormatBytes));
  lua_setfield(lua, -2, "format");
  lua_setfield(lua, -2, "verbatim_string");
}

void PushDouble(lua_State* lua, std::string_view line) {
  lua_createtable(lua, 0, 1);
  // The line needs no NUL terminator, because strtod stops at its CR.
  lua_pushnumber(lua, std::strtod(line.data(), nullptr));
  lua_setfield(lua, -2, "double");
}

void AppendHeader(std::string& out, char type, int64_t count) {
  char text[1 + kIntegerTextMax + 2];
  text[0] = type;
  char* end = PutInteger(text + 1, count);
  *end++ = '\r';
  *end++ = '\n';
  out.append(text, end);
}

void AppendBulk(std::string& out, std::string_view bytes) {
  AppendHeader(out, '$', static_cast<int64_t>(bytes.size()));
  out += bytes;
  out += "\r\n";
}

void AppendNull(std::string& out, int protocol) { out += protocol == 3 ? "_\r\n" : "$-1\r\n"; }

/// Returns the string on top of the stack. As in Redis, it is cut at the first NUL.
std::string_view LineAt(lua_State* lua, int index) { return lua_tostring(lua, index); }

void AppendOneLine(std::string& out, std::string_view text) {
  const size_t start = out.size();
  out += text;
  std::replace_if(
      out.begin() + static_cast<std::ptrdiff_t>(start), out.end(),
      [](char c) { return c == '\r' || c == '\n'; }, ' ');
  out += "\r\n";
}

void AppendDouble(std::string& out, int protocol, std::string_view shown) {
  if (protocol == 2) return AppendBulk(out, shown);
  out += ',';
  out += shown;
  out += "\r\n";
}

/// Converts a double to an integer as Redis does on x86: a value out of range becomes INT64_MIN.
int64_t IntegerOf(double value) {
  constexpr double kEnd = 9223372036854775808.0;
  return value >= -kEnd && value < kEnd ? static_cast<int64_t>(value)
                                        : std::numeric_limits<int64_t>::min();
}

/// Records whether the error on top of the stack came from a command, which already counted it.
void RecordCounted(lua_State* lua) {
  lua_pushliteral(lua, "ignore_error_stats_update");
  lua_rawget(lua, -2);
  ScriptState::Of(lua).error_was_counted = lua_toboolean(lua, -1) != 0;
  lua_pop(lua, 1);
}

/// Converts Lua values to RESP2 or RESP3 replies.
class Appender {
 public:
  Appender(lua_State* lua, int protocol, int script_protocol, std::string& out)
      : lua_(lua),
        state_(ScriptState::Of(lua)),
        protocol_(protocol),
        script_protocol_(script_protocol),
        out_(out) {}

  /// Pops the value on top of the stack and appends it as a reply. A table may contain itself many
  /// times, so the size is checked and other clients may run meanwhile.
  void Append() {
    if (++count_ % kValuesBetween == 0 && state_.host->LetOthersRun())
      luaL_error(lua_, "Script killed by user with SCRIPT KILL...");
    if (out_.size() > state_.out_bytes_max) return lua_pop(lua_, 1);
    if (lua_checkstack(lua_, 4) == 0) {
      AppendErrorLine("ERR reached lua stack limit", out_);
      lua_pop(lua_, 1);
      return;
    }
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING: {
        size_t size = 0;
        const char* const text = lua_tolstring(lua_, -1, &size);
        CheckCapacity(size);
        AppendBulk(out_, {text, size});
        break;
      }
      case LUA_TBOOLEAN:
        AppendBoolean(lua_toboolean(lua_, -1) != 0);
        break;
      case LUA_TNUMBER:
        AppendHeader(out_, ':', IntegerOf(lua_tonumber(lua_, -1)));
        break;
      case LUA_TTABLE:
        AppendTable();
        break;
      default:
        AppendNull(out_, protocol_);
    }
    lua_pop(lua_, 1);
    CheckCapacity(0);
  }

 private:
  /// A short reply is always allowed, because the script may already have made its changes.
  void CheckCapacity(size_t more_bytes) {
    const size_t bytes = out_.size() + more_bytes;
    if (bytes > ScriptHost::kKeptBytesMax && !state_.EnsureCapacity(bytes))
      luaL_error(lua_, "the reply is larger than script-memory-max");
  }

  void AppendBoolean(bool value) {
    if (script_protocol_ == 2) {
      if (value)
        out_ += ":1\r\n";
      else
        AppendNull(out_, protocol_);
    } else if (protocol_ == 3) {
      out_ += value ? "#t\r\n" : "#f\r\n";
    } else {
      out_ += value ? ":1\r\n" : ":0\r\n";
    }
  }

  /// Pushes the field `name` and returns true if the field has the given type.
  [[nodiscard]] bool Push(const char* name, int type) {
    lua_pushstring(lua_, name);
    lua_rawget(lua_, -2);
    if (lua_type(lua_, -1) == type) return true;
    lua_pop(lua_, 1);
    return false;
  }

  void AppendTable() {
    if (Push("err", LUA_TSTRING)) {
      const size_t start = out_.size();
      AppendErrorLine(LineAt(lua_, -1), out_);
      lua_pop(lua_, 1);
      RecordCounted(lua_);
      // The reply as a whole is counted like that of any command.
      if (count_ > 1 && !state_.error_was_counted)
        state_.host->CountError(std::string_view(out_).substr(start));
      return;
    } else if (Push("ok", LUA_TSTRING)) {
      out_ += '+';
      AppendOneLine(out_, LineAt(lua_, -1));
    } else if (Push("double", LUA_TNUMBER)) {
      AppendDouble(out_, protocol_, DoubleText(lua_tonumber(lua_, -1), state_.double_style).view());
    } else if (Push("big_number", LUA_TSTRING)) {
      AppendBigNumber();
    } else if (Push("verbatim_string", LUA_TTABLE)) {
      if (!AppendVerbatim()) {
        lua_pop(lua_, 1);
        return AppendKeyed();
      }
    } else {
      return AppendKeyed();
    }
    lua_pop(lua_, 1);
  }

  void AppendBigNumber() {
    size_t size = 0;
    const char* const text = lua_tolstring(lua_, -1, &size);
    if (protocol_ == 3) {
      out_ += '(';
      return AppendOneLine(out_, {text, size});
    }
    AppendHeader(out_, '$', static_cast<int64_t>(size));
    AppendOneLine(out_, {text, size});
  }

  [[nodiscard]] bool AppendVerbatim() {
    if (!Push("format", LUA_TSTRING)) return false;
    lua_pushstring(lua_, "string");
    lua_rawget(lua_, -3);
    const bool whole = lua_type(lua_, -1) == LUA_TSTRING;
    if (whole) {
      size_t size = 0;
      const char* const text = lua_tolstring(lua_, -1, &size);
      if (protocol_ == 2) {
        AppendBulk(out_, {text, size});
      } else {
        char format[] = "   ";
        const std::string_view given = LineAt(lua_, -2);
        std::copy_n(given.begin(), std::min<size_t>(given.size(), 3), format);
        AppendHeader(out_, '=', static_cast<int64_t>(size + 4));
        out_ += format;
        out_ += ':';
        out_.append(text, size);
        out_ += "\r\n";
      }
    }
    lua_pop(lua_, 2);
    return whole;
  }

  void AppendKeyed() {
    const bool map = Push("map", LUA_TTABLE);
    if (!map && !Push("set", LUA_TTABLE)) return AppendArray();
    int64_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) ++count;
    if (protocol_ == 3)
      AppendHeader(out_, map ? '%' : '~', count);
    else
      AppendHeader(out_, '*', map ? 2 * count : count);
    lua_pushnil(lua_);
    while (lua_next(lua_, -2) != 0) {
      if (map) {
        lua_pushvalue(lua_, -2);
        Append();
        Append();
      } else {
        lua_pop(lua_, 1);
        lua_pushvalue(lua_, -1);
        Append();
      }
    }
    lua_pop(lua_, 1);
  }

  void AppendArray() {
    int count = 0;
    for (bool more = true; more; lua_pop(lua_, 1)) {
      lua_rawgeti(lua_, -1, count + 1);
      more = !lua_isnil(lua_, -1);
      if (more) ++count;
    }
    AppendHeader(out_, '*', count);
    for (int i = 1; i <= count; ++i) {
      lua_rawgeti(lua_, -1, i);
      Append();
    }
  }

  lua_State* lua_;
  const ScriptState& state_;
  int protocol_;
  int script_protocol_;
  std::string& out_;
  uint64_t count_ = 0;
};

/// Pushes a field of the error on top of the stack. Returns its text, or nullptr if it has none.
const char* ErrorField(lua_State* lua, const char* name) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  return lua_isstring(lua, -1) != 0 ? lua_tostring(lua, -1) : nullptr;
}

}  // namespace

void PushErrorValue(lua_State* lua, std::string_view line) {
  Need(lua, 4);
  std::string_view code = "ERR";
  if (line.starts_with('-')) {
    line.remove_prefix(1);
    const size_t blank = line.find(' ');
    if (blank != line.npos) {
      code = line.substr(0, blank);
      line.remove_prefix(blank + 1);
    }
  }
  line = line.substr(0, line.find('\0'));
  constexpr std::string_view kEnds = "\r\n";
  line.remove_prefix(std::min(line.find_first_not_of(kEnds), line.size()));
  line = line.substr(0, line.find_last_not_of(kEnds) + 1);
  lua_createtable(lua, 0, 1);
  Push(lua, code);
  lua_pushliteral(lua, " ");
  Push(lua, line);
  lua_concat(lua, 3);
  lua_setfield(lua, -2, "err");
}

void PushReplyValue(lua_State* lua, std::string_view& reply) {
  Need(lua, 3);
  const auto [kind, text, number] = TakeReplyToken(reply);
  switch (kind) {
    case ReplyKind::kError:
      PushErrorValue(lua, {text.data() - 1, text.size() + 1});  // keep the error reply's '-' prefix
      lua_pushboolean(lua, 1);
      return lua_setfield(lua, -2, "ignore_error_stats_update");
    case ReplyKind::kStatus:
      return PushField(lua, "ok", text);
    case ReplyKind::kInteger:
      return lua_pushnumber(lua, static_cast<double>(number));
    case ReplyKind::kString:
      return Push(lua, text);
    case ReplyKind::kArray:
    case ReplyKind::kPush:
      return PushArray(lua, number, reply);
    case ReplyKind::kMap:
      return PushKeyed(lua, "map", number / 2, reply);
    case ReplyKind::kSet:
      return PushKeyed(lua, "set", number, reply);
    case ReplyKind::kBoolean:
      return lua_pushboolean(lua, text == "t" ? 1 : 0);
    case ReplyKind::kDouble:
      return PushDouble(lua, text);
    case ReplyKind::kBigNumber:
      return PushField(lua, "big_number", text);
    case ReplyKind::kVerbatim:
      return PushVerbatim(lua, text);
    default:
      return number == -1 ? lua_pushboolean(lua, 0) : lua_pushnil(lua);
  }
}

void AppendReplyOf(lua_State* lua, int protocol, int script_protocol, std::string& out) {
  Appender(lua, protocol, script_protocol, out).Append();
}

void AppendErrorLine(std::string_view line, std::string& out) {
  while (!line.empty() && (line.back() == '\r' || line.back() == '\n')) line.remove_suffix(1);
  out += '-';
  AppendOneLine(out, line);
}

void AppendScriptError(lua_State* lua, std::string_view sha, std::string& out) {
  Need(lua, 4);
  if (!lua_istable(lua, -1)) {
    const char* const text = lua_tostring(lua, -1);
    lua_pushfstring(lua, "ERR Error running script %s, %s", sha.data(),
                    text != nullptr ? text : "execution failure");
    AppendErrorLine(lua_tostring(lua, -1), out);
    return lua_pop(lua, 2);
  }
  RecordCounted(lua);
  const char* const error = ErrorField(lua, "err");
  lua_insert(lua, -2);
  const char* const source = ErrorField(lua, "source");
  lua_insert(lua, -2);
  const char* const line = ErrorField(lua, "line");
  if (source != nullptr && line != nullptr)
    lua_pushfstring(lua, "%s script: %s, on %s:%s.", error != nullptr ? error : "ERR unknown error",
                    sha.data(), source, line);
  else
    lua_pushstring(lua, error != nullptr ? error : "ERR unknown error");
  AppendErrorLine(lua_tostring(lua, -1), out);
  lua_pop(lua, 5);
}

}  // namespace cloakroom
