#include "redis_compat/script/redis_library.h"

#include <cmath>
#include <cstdio>
#include <lua.hpp>

#include "redis_compat/script/reply_value.h"
#include "redis_compat/script/script_state.h"
#include "redis_compat/script/sha1_text.h"
#include "store/base/clear_buffer.h"
#include "store/base/put.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

constexpr size_t kNumberTextMax = 32;  // enough for any number formatted with "%.17g"
constexpr double kExactIntegerMax = 9007199254740992;  // doubles hold integers exactly up to 2^53

int RaiseError(lua_State* lua, std::string_view text) {
  PushErrorValue(lua, text);
  return lua_error(lua);
}

/// Formats a number as "%.17g" does, whatever the reported version. The text may name a stored
/// member or key, so it must never change.
std::string_view NumberText(char* text, double value) {
  if (std::abs(value) < kExactIntegerMax && value == std::trunc(value) &&
      (value != 0 || !std::signbit(value)))
    return {text, static_cast<size_t>(PutInteger(text, static_cast<int64_t>(value)) - text)};
  return {text, static_cast<size_t>(std::snprintf(text, kNumberTextMax, "%.17g", value))};
}

/// Sets `state.args` to the arguments, which stay on the stack. Returns an error text, or nullptr.
const char* TakeArgs(lua_State* lua, ScriptState& state) {
  const int count = lua_gettop(lua);
  state.args.clear();
  if (count == 0) return "Please specify at least one argument for this redis lib call";
  if (state.numbers.size() < static_cast<size_t>(count) * kNumberTextMax)
    state.numbers.resize(static_cast<size_t>(count) * kNumberTextMax);
  char* number = state.numbers.data();
  for (int i = 1; i <= count; ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER) {
      state.args.push_back(NumberText(number, lua_tonumber(lua, i)));
      number += kNumberTextMax;
      continue;
    }
    size_t size = 0;
    const char* const text = lua_tolstring(lua, i, &size);
    if (text == nullptr) return "Lua redis lib command arguments must be strings or integers";
    state.args.emplace_back(text, size);
  }
  return nullptr;
}

int CallCommand(lua_State* lua, bool raises) {
  // A command counts as one Lua instruction however long it takes, so the hook runs before each
  // command.
  if (const lua_Hook hook = lua_gethook(lua)) hook(lua, nullptr);
  ScriptState& state = ScriptState::Of(lua);
  ClearBuffer(state.reply, ScriptHost::kKeptBytesMax);
  const char* wrong = TakeArgs(lua, state);
  size_t bytes = 0;
  for (const std::string_view arg : state.args) bytes += arg.size();
  if (wrong == nullptr && !state.EnsureCapacity(bytes))
    wrong = "the command and the changes before it are larger than script-memory-max";
  if (wrong != nullptr) {
    PushErrorValue(lua, wrong);
    return raises ? lua_error(lua) : 1;
  }
  const size_t built_bytes =
      state.host->CallFromScript(state.args, bytes, state.protocol, state.available(), state.reply);
  lua_settop(lua, 0);
  state.built_bytes = built_bytes + state.reply.size();
  std::string_view reply = state.reply;
  if (reply.size() > ScriptHost::kKeptBytesMax)
    static_cast<void>(state.EnsureCapacity(reply.size()));
  PushReplyValue(lua, reply);
  const bool has_failed = state.reply[0] == '-';
  ClearBuffer(state.reply, ScriptHost::kKeptBytesMax);
  state.built_bytes = built_bytes;
  return raises && has_failed ? lua_error(lua) : 1;
}

int Call(lua_State* lua) { return CallCommand(lua, true); }
int CallProtected(lua_State* lua) { return CallCommand(lua, false); }

int Sha1Hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "wrong number of arguments");
  size_t size = 0;
  const char* const text = lua_tolstring(lua, 1, &size);
  const Sha1Text sha = Sha1TextOf({text == nullptr ? "" : text, size});
  lua_pushlstring(lua, sha.data(), sha.size());
  return 1;
}

bool HasOneString(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  PushErrorValue(lua, "wrong number or type of arguments");
  return false;
}

int ErrorReply(lua_State* lua) {
  if (!HasOneString(lua)) return 1;
  if (*lua_tostring(lua, 1) != '-') {
    lua_pushliteral(lua, "-");
    lua_insert(lua, 1);
    lua_concat(lua, 2);
  }
  PushErrorValue(lua, lua_tostring(lua, 1));
  return 1;
}

int StatusReply(lua_State* lua) {
  if (!HasOneString(lua)) return 1;
  lua_createtable(lua, 0, 1);
  lua_pushvalue(lua, 1);
  lua_setfield(lua, -2, "ok");
  return 1;
}

int WriteLog(lua_State* lua) {
  constexpr int kWarning = 3;
  const int count = lua_gettop(lua);
  if (count < 2) return RaiseError(lua, "redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0)
    return RaiseError(lua, "First argument must be a number (log level).");
  const double level = lua_tonumber(lua, 1);
  if (!(level > -1 && level < kWarning + 1)) return RaiseError(lua, "Invalid debug level.");
  ScriptState& state = ScriptState::Of(lua);
  state.reply.clear();
  for (int i = 2; i <= count; ++i) {
    size_t size = 0;
    const char* const text = lua_tolstring(lua, i, &size);
    if (text == nullptr) continue;
    // An escaped byte takes four bytes, and the logger copies the line.
    if (!state.EnsureCapacity(2 * (state.reply.size() + 4 * size)))
      return RaiseError(lua, "the line of redis.log() is larger than script-memory-max");
    if (i > 2) state.reply += ' ';
    AppendPrintable(state.reply, {text, size});
  }
  state.host->LogFromScript(static_cast<int>(level), state.reply);
  ClearBuffer(state.reply, ScriptHost::kKeptBytesMax);
  return 0;
}

int SetProtocol(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "redis.setresp() requires one argument.");
  const double protocol = lua_tonumber(lua, 1);
  if (!(protocol >= 2 && protocol < 4)) return RaiseError(lua, "RESP version must be 2 or 3.");
  ScriptState::Of(lua).protocol = static_cast<int>(protocol);
  return 0;
}

/// redis.set_repl accepts Redis's flags but ignores them. A script's changes are one record, which
/// always goes to the log and to all replicas.
int SetReplication(lua_State* lua) {
  constexpr double kAllFlags = 3;
  if (lua_gettop(lua) != 1) return RaiseError(lua, "redis.set_repl() requires two arguments.");
  const double flags = lua_tonumber(lua, 1);
  if (!(flags > -1 && flags < kAllFlags + 1))
    return RaiseError(
        lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  return 0;
}

int CheckPermission(lua_State* lua) {
  ScriptState& state = ScriptState::Of(lua);
  if (const char* const wrong = TakeArgs(lua, state)) return RaiseError(lua, wrong);
  const std::optional<bool> may = state.host->MayCall(state.args);
  if (!may) return RaiseError(lua, "Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(lua, *may ? 1 : 0);
  return 1;
}

int ReturnTrue(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}
int ReturnFalse(lua_State* lua) {
  lua_pushboolean(lua, 0);
  return 1;
}
int ReturnNothing(lua_State* /*lua*/) { return 0; }

/// Returns a random number in [0, 1), from the upper 31 of the generator's 48 bits.
double NextRandom(ScriptState& state) {
  constexpr double kEnd = 2147483647;
  state.random = (state.random * 0x5DEECE66D + 0xB) & 0xFFFFFFFFFFFF;
  return static_cast<double>((state.random >> 17) % static_cast<uint64_t>(kEnd)) / kEnd;
}

int MathRandom(lua_State* lua) {
  const double random = NextRandom(ScriptState::Of(lua));
  const int count = lua_gettop(lua);
  if (count > 2) return luaL_error(lua, "wrong number of arguments");
  if (count == 0) {
    lua_pushnumber(lua, random);
    return 1;
  }
  const double least = count == 1 ? 1 : luaL_checkint(lua, 1);
  const double most = luaL_checkint(lua, count);
  luaL_argcheck(lua, least <= most, count, "interval is empty");
  lua_pushnumber(lua, std::floor(random * (most - least + 1)) + least);
  return 1;
}

int SeedRandom(lua_State* lua) {
  const auto seed = static_cast<uint32_t>(luaL_checkint(lua, 1));
  ScriptState::Of(lua).random = uint64_t{seed} << 16 | 0x330E;
  return 0;
}

constexpr luaL_Reg kFunctions[] = {
    {"call", Call},
    {"pcall", CallProtected},
    {"sha1hex", Sha1Hex},
    {"error_reply", ErrorReply},
    {"status_reply", StatusReply},
    {"log", WriteLog},
    {"setresp", SetProtocol},
    {"set_repl", SetReplication},
    {"acl_check_cmd", CheckPermission},
    {"replicate_commands", ReturnTrue},  // scripts always replicate their commands
    {"breakpoint", ReturnFalse},         // Cloakroom has no Lua debugger
    {"debug", ReturnNothing},
};

constexpr struct {
  const char* name;
  int value;
} kNumbers[] = {{"LOG_DEBUG", 0},   {"LOG_VERBOSE", 1},  {"LOG_NOTICE", 2},
                {"LOG_WARNING", 3}, {"REPL_NONE", 0},    {"REPL_AOF", 1},
                {"REPL_SLAVE", 2},  {"REPL_REPLICA", 2}, {"REPL_ALL", 3}};

/// Converts "7.0.15" into a number with one byte for each part.
int VersionNumber(std::string_view version) {
  int whole = 0;
  int part = 0;
  for (const char c : version) {
    if (c != '.') {
      part = part * 10 + (c - '0');
      continue;
    }
    whole = whole << 8 | part;
    part = 0;
  }
  return whole << 8 | part;
}

}  // namespace

void PushRedisLibrary(lua_State* lua) {
  lua_newtable(lua);
  for (const luaL_Reg& each : kFunctions) {
    lua_pushcfunction(lua, each.func);
    lua_setfield(lua, -2, each.name);
  }
  for (const auto& each : kNumbers) {
    lua_pushinteger(lua, each.value);
    lua_setfield(lua, -2, each.name);
  }
  const std::string_view version = ScriptState::Of(lua).redis_version;
  lua_pushlstring(lua, version.data(), version.size());
  lua_setfield(lua, -2, "REDIS_VERSION");
  lua_pushinteger(lua, VersionNumber(version));
  lua_setfield(lua, -2, "REDIS_VERSION_NUM");
}

void ReplaceRandom(lua_State* lua) {
  lua_getglobal(lua, "math");
  lua_pushcfunction(lua, MathRandom);
  lua_setfield(lua, -2, "random");
  lua_pushcfunction(lua, SeedRandom);
  lua_setfield(lua, -2, "randomseed");
  lua_pop(lua, 1);
}

}  // namespace cloakroom
