#include "redis_compat/script/script_engine.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <lua.hpp>
#include <utility>

#include "redis_compat/script/lua_compile.h"
#include "redis_compat/script/lua_json.h"
#include "redis_compat/script/protected_tables.h"
#include "redis_compat/script/reply_value.h"
#include "redis_compat/script/script_libraries.h"
#include "redis_compat/script/script_state.h"
#include "redis_compat/script/sha1_text.h"
#include "store/base/check.h"
#include "store/base/clear_buffer.h"

namespace cloakroom {
namespace {

constexpr int kHookInstructions = 10'000;  // the hook runs about every 100 us
constexpr size_t kLargeValueBytes = size_t{16} << 10;
// Most scripts leave too little garbage to justify a collection, so garbage may grow to this size,
// which fits in the CPU cache. Above it, each script run performs one collector step.
constexpr size_t kGarbageBytes = size_t{512} << 10;
constexpr int kStepKib = 32;
constexpr std::string_view kKilled = "ERR Script killed by user with SCRIPT KILL...";
constexpr int kPausePercent = 200;  // Lua's default garbage collector parameters
constexpr int kStepPercent = 200;

/// Values that stay at the bottom of Lua's stack, because a script run must not allocate before it
/// enters protected mode.
enum Slot : int { kGlobals = 1, kRun, kLoad, kErrorHandler };

void Release(ScriptState& state, void* block, size_t bytes) {
  if (block == nullptr) return;
  if (state.small.Owns(block))
    state.small.Return(block, bytes);
  else
    std::free(block);
}

void* Obtain(ScriptState& state, void* block, size_t old_bytes, size_t new_bytes) {
  const bool was_small = block != nullptr && state.small.Owns(block);
  const bool is_small = new_bytes <= SmallBlocks::kBlockBytesMax;
  if (!is_small && !was_small) return std::realloc(block, new_bytes);
  void* fresh = is_small ? state.small.Take(new_bytes) : nullptr;
  if (fresh == nullptr) fresh = std::malloc(new_bytes);
  if (fresh == nullptr || block == nullptr) return fresh;
  std::memcpy(fresh, block, std::min(old_bytes, new_bytes));
  Release(state, block, old_bytes);
  return fresh;
}

/// Lua's allocator. Shrinking a block never fails, because Lua relies on that.
void* Allocate(void* data, void* block, size_t old_bytes, size_t new_bytes) {
  ScriptState& state = *static_cast<ScriptState*>(data);
  if (new_bytes == 0) {
    Release(state, block, old_bytes);
    state.memory_bytes -= old_bytes;
    return nullptr;
  }
  if (new_bytes > old_bytes && new_bytes - old_bytes > state.available()) return nullptr;
  void* const allocated = Obtain(state, block, old_bytes, new_bytes);
  if (allocated == nullptr) return new_bytes <= old_bytes ? block : nullptr;
  state.memory_bytes += new_bytes - old_bytes;
  // An instruction that builds a large value takes long, so the hook runs before the next one.
  if (new_bytes >= kLargeValueBytes && state.lua != nullptr && !state.killed) [[unlikely]]
    lua_sethook(state.lua, lua_gethook(state.lua), LUA_MASKCOUNT, 1);
  if (state.memory_bytes > state.collect_from_bytes) [[unlikely]] {
    state.collect_from_bytes = SIZE_MAX;
    // Re-enables the garbage collector without collecting anything yet.
    lua_gc(state.lua, LUA_GCRESTART, 0);
  }
  return allocated;
}

/// Pushes "ERR " and the value at `index`, formatted as tostring does.
void PushTextOf(lua_State* lua, int index) {
  switch (lua_type(lua, index)) {
    case LUA_TNUMBER:
    case LUA_TSTRING:
      lua_pushfstring(lua, "ERR %s", lua_tostring(lua, index));
      break;
    case LUA_TBOOLEAN:
      lua_pushstring(lua, lua_toboolean(lua, index) != 0 ? "ERR true" : "ERR false");
      break;
    case LUA_TNIL:
    case LUA_TNONE:
      lua_pushliteral(lua, "ERR nil");
      break;
    default:
      lua_pushfstring(lua, "ERR %s: %p", luaL_typename(lua, index), lua_topointer(lua, index));
  }
}

/// Converts the error that has ended a script into a table, and adds the place where it was raised.
int HandleError(lua_State* lua) {
  lua_settop(lua, 1);
  // The error table must be writable, because fields are added to it below.
  if (IsProtected(lua, 1)) {
    lua_newtable(lua);
    lua_replace(lua, 1);
  }
  if (!lua_istable(lua, 1)) {
    lua_createtable(lua, 0, 3);
    PushTextOf(lua, 1);
    lua_setfield(lua, -2, "err");
  }
  lua_Debug where;
  int level = 1;
  bool found = lua_getstack(lua, level, &where) != 0 && lua_getinfo(lua, "Sl", &where) != 0;
  if (found && *where.what == 'C')
    found = lua_getstack(lua, ++level, &where) != 0 && lua_getinfo(lua, "Sl", &where) != 0;
  if (!found) return 1;
  lua_pushstring(lua, "source");
  lua_pushstring(lua, where.source);
  lua_rawset(lua, -3);
  lua_pushstring(lua, "line");
  lua_pushinteger(lua, where.currentline);
  lua_rawset(lua, -3);
  return 1;
}

/// Called regularly while Lua code runs. A killed script gets an error on each line from then on,
/// because pcall may catch the first one.
void Interrupt(lua_State* lua, lua_Debug* /*place*/) {
  // Restore the Lua hook's interval, which the allocator may have shortened.
  lua_sethook(lua, Interrupt, LUA_MASKCOUNT, kHookInstructions);
  if (!ScriptState::Of(lua).host->LetOthersRun()) return;
  ScriptState::Of(lua).killed = true;
  lua_sethook(lua, Interrupt, LUA_MASKLINE, 0);
  PushErrorValue(lua, kKilled.substr(kKilled.find(' ') + 1));
  lua_error(lua);
}

void PushArray(lua_State* lua, std::span<const std::string_view> args) {
  lua_createtable(lua, static_cast<int>(args.size()), 0);
  int i = 0;
  for (const std::string_view arg : args) {
    lua_pushlstring(lua, arg.data(), arg.size());
    lua_rawseti(lua, -2, ++i);
  }
}

struct Run {
  const Script& script;
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  int protocol;
  std::string& out;
  const std::string& account;
  bool& has_its_json;
};

/// Runs a script in protected mode. The arguments are a Run, the globals and the error handler.
int RunProtected(lua_State* lua) {
  const Run& run = *static_cast<const Run*>(lua_touserdata(lua, 1));
  if (!run.has_its_json) {
    PushJsonOf(lua, run.account.c_str());
    lua_setfield(lua, 2, "cjson");
    run.has_its_json = true;
  }
  PushArray(lua, run.keys);
  lua_setfield(lua, 2, "KEYS");
  PushArray(lua, run.arguments);
  lua_setfield(lua, 2, "ARGV");
  lua_rawgeti(lua, LUA_REGISTRYINDEX, run.script.function);
  const int status = lua_pcall(lua, 0, 1, 3);
  if (status != 0) ScriptState::Of(lua).built_bytes = 0;  // free memory for the error reply
  // Free stack space limits the nesting of a reply. Emptying the stack gives the same limit as in
  // Redis.
  lua_replace(lua, 2);
  lua_settop(lua, 2);
  if (status == 0 && ScriptState::Of(lua).killed)  // the script caught SCRIPT KILL's error
    AppendErrorLine(kKilled, run.out);
  else if (status == 0)
    AppendReplyOf(lua, run.protocol, ScriptState::Of(lua).protocol, run.out);
  else
    AppendScriptError(lua, run.script.sha, run.out);
  return 0;
}

struct Loading {
  std::string_view text;
  int function;
  int status = 0;  // the result of CompileLua
};

/// Compiles a script in protected mode. The argument is a Loading. Returns the error if there is
/// one.
int LoadProtected(lua_State* lua) {
  Loading& loading = *static_cast<Loading*>(lua_touserdata(lua, 1));
  loading.status = CompileLua(lua, loading.text, "@user_script");
  lua_gc(lua, LUA_GCSTOP, 0);  // Collect decides when a step pays
  if (loading.status != 0) return 1;
  loading.function = luaL_ref(lua, LUA_REGISTRYINDEX);
  return 0;
}

int OpenProtected(lua_State* lua) {
  lua_pushcfunction(lua, HandleError);
  // Redis exposes its error handler under the same global name.
  lua_setglobal(lua, "__redis__err__handler");
  OpenScriptLibraries(lua);
  return 1;
}

}  // namespace

/// Lifts the memory limit. Outside protected mode an allocation must not fail, and even freeing may
/// allocate.
class Unlimited {
 public:
  explicit Unlimited(ScriptState& state)
      : state_(state), before_(std::exchange(state.memory_bytes_max, SIZE_MAX)) {}
  ~Unlimited() { state_.memory_bytes_max = before_; }
  Unlimited(const Unlimited&) = delete;
  Unlimited& operator=(const Unlimited&) = delete;
  [[nodiscard]] size_t before() const { return before_; }

 private:
  ScriptState& state_;
  size_t before_;
};

struct ScriptEngine::Impl {
  ScriptState state;
  lua_State* lua = nullptr;
  size_t text_bytes = 0;
  // The map keys point into the Script objects.
  absl::flat_hash_map<std::string_view, std::unique_ptr<Script>> by_text;
  absl::flat_hash_map<std::string_view, const Script*> by_sha;

  std::list<const Script*> unkept;  // those not loaded with `keep`, least recently used first
  size_t living_bytes = 0;          // used memory after the last collection
  bool collects = false;

  std::string account;
  bool has_its_json = false;  // whether the global `cjson` belongs to `account`
  absl::flat_hash_map<std::string, uint64_t> random;  // the math.random state of inactive accounts

  void Open();
  void Collect();
  void Close();
  void ForgetOne();
};

ScriptState& ScriptState::Of(lua_State* lua) {
  void* state = nullptr;
  lua_getallocf(lua, &state);
  return *static_cast<ScriptState*>(state);
}

bool ScriptState::CollectFor(size_t bytes) const {
  if (bytes > memory_bytes_max) return false;
  lua_gc(lua, LUA_GCCOLLECT, 0);
  return bytes <= available();
}

void ScriptEngine::Impl::Open() {
  const size_t most = std::exchange(state.memory_bytes_max, SIZE_MAX);
  lua = lua_newstate(Allocate, &state);
  CHECK(lua != nullptr);
  lua_pushcfunction(lua, OpenProtected);
  CHECK(lua_pcall(lua, 0, 1, 0) == 0 && lua_gettop(lua) == kGlobals);
  lua_pushcfunction(lua, RunProtected);
  lua_pushcfunction(lua, LoadProtected);
  lua_pushcfunction(lua, HandleError);
  CHECK(lua_gettop(lua) == kErrorHandler);
  state.memory_bytes_max = most;
  state.lua = lua;
  living_bytes = state.memory_bytes;
  collects = has_its_json = false;
}

void ScriptEngine::Impl::Close() {
  by_sha.clear();
  by_text.clear();
  unkept.clear();
  text_bytes = 0;
  state.lua = nullptr;
  lua_close(lua);
}

/// Collects garbage after a script if it is worthwhile. Lua 5.1 does not collect when an allocation
/// fails, so memory must be free before the next script starts.
void ScriptEngine::Impl::Collect() {
  const Unlimited unlimited(state);
  state.collect_from_bytes = SIZE_MAX;
  const size_t most = unlimited.before() / 2;
  if (state.memory_bytes > most) {
    lua_gc(lua, LUA_GCCOLLECT, 0);
  } else {
    const bool pays = collects || state.memory_bytes >= living_bytes + kGarbageBytes;
    collects = pays && lua_gc(lua, LUA_GCSTEP, kStepKib) == 0;
    if (!pays || collects) return;
  }
  collects = false;
  living_bytes = std::min(state.memory_bytes, most);
}

/// Evicts the least recently used script that was not loaded with `keep`.
void ScriptEngine::Impl::ForgetOne() {
  const auto oldest = by_text.find(unkept.front()->text);
  unkept.pop_front();
  CHECK(oldest != by_text.end());
  const std::unique_ptr<Script> script = std::move(oldest->second);
  by_text.erase(oldest);
  by_sha.erase(script->sha);
  const Unlimited unlimited(state);
  luaL_unref(lua, LUA_REGISTRYINDEX, script->function);
  text_bytes -= script->text.capacity() + sizeof(Script);
}

ScriptEngine::ScriptEngine(ScriptHost& host, const Options& options)
    : impl_(std::make_unique<Impl>()) {
  impl_->state.host = &host;
  impl_->state.redis_version = options.redis_version;
  impl_->state.double_style = options.double_style;
  impl_->state.memory_bytes_max = options.memory_bytes_max;
  impl_->Open();
}
ScriptEngine::~ScriptEngine() { impl_->Close(); }

void ScriptEngine::Flush() {
  impl_->Close();
  impl_->Open();
}

Result<const Script*> ScriptEngine::Load(std::string_view text, bool keep) {
  Impl& impl = *impl_;
  if (const auto known = impl.by_text.find(text); known != impl.by_text.end()) {
    Script& script = *known->second;
    if (keep && !std::exchange(script.kept, true)) impl.unkept.erase(script.place);
    return &script;
  }
  TRY(const Shebang shebang, ReadShebang(text));
  Loading loading{text.substr(shebang.bytes), 0};
  lua_State* const lua = impl.lua;
  std::string why;
  int status = 0;
  // The first attempt may run out of memory because of garbage, which Collect then frees.
  for (int tries = 0; tries < 2; ++tries) {
    lua_pushvalue(lua, kLoad);
    lua_pushlightuserdata(lua, &loading);
    status = lua_pcall(lua, 1, 1, 0);
    if (status == 0) status = loading.status;
    const char* const error = lua_tostring(lua, -1);
    why = error == nullptr ? "" : error;
    lua_settop(lua, kErrorHandler);
    impl.Collect();
    if (status != LUA_ERRMEM) break;
  }
  if (status != 0) return Fail(Code::kInvalid, "Error compiling script (new function): {}", why);
  if (!keep && impl.unkept.size() == kUnkeptMax) {
    impl.ForgetOne();
    ++evictions_;
  }
  const Sha1Text sha = Sha1TextOf(text);
  auto script = std::make_unique<Script>(
      Script{std::string(text), {sha.data(), sha.size()}, shebang, loading.function, keep});
  if (!keep) script->place = impl.unkept.insert(impl.unkept.end(), script.get());
  impl.text_bytes += script->text.capacity() + sizeof(Script);
  impl.by_sha.emplace(script->sha, script.get());
  const std::string_view key = script->text;
  return impl.by_text.emplace(key, std::move(script)).first->second.get();
}

const Script* ScriptEngine::Find(std::string_view sha) const {
  const std::optional<Sha1Text> lower = ReadSha1Text(sha);
  if (!lower) return nullptr;
  const auto found = impl_->by_sha.find(std::string_view(lower->data(), lower->size()));
  return found == impl_->by_sha.end() ? nullptr : found->second;
}

void ScriptEngine::Run(const Script& script, std::span<const std::string_view> keys,
                       std::span<const std::string_view> arguments, int protocol, std::string& out,
                       size_t out_bytes_max) {
  Impl& impl = *impl_;
  lua_State* const lua = impl.lua;
  const size_t start = out.size();
  impl.state.protocol = 2;
  impl.state.out_bytes_max = out_bytes_max;
  struct Run run {
    script, keys, arguments, protocol, out, impl.account, impl.has_its_json
  };
  lua_sethook(lua, Interrupt, LUA_MASKCOUNT, kHookInstructions);
  impl.state.killed = impl.state.error_was_counted = false;
  // The previous script may have changed the garbage collector's parameters.
  lua_gc(lua, LUA_GCSETPAUSE, kPausePercent);
  lua_gc(lua, LUA_GCSETSTEPMUL, kStepPercent);
  lua_gc(lua, LUA_GCSTOP, 0);
  impl.state.collect_from_bytes = impl.state.memory_bytes + kGarbageBytes;
  lua_pushvalue(lua, kRun);
  lua_pushlightuserdata(lua, &run);
  lua_pushvalue(lua, kGlobals);
  lua_pushvalue(lua, kErrorHandler);
  if (lua_pcall(lua, 3, 0, 0) != 0) {
    out.resize(start);
    const char* const error = lua_tostring(lua, -1);
    AppendErrorLine("ERR " + std::string(error == nullptr ? "the script has ended" : error), out);
  }
  lua_settop(lua, kErrorHandler);
  if (!script.kept) impl.unkept.splice(impl.unkept.end(), impl.unkept, script.place);
  impl.state.built_bytes = 0;
  ClearBuffer(impl.state.reply, ScriptHost::kKeptBytesMax);
  impl.Collect();
}

void ScriptEngine::SetAccount(const std::string& name) {
  Impl& impl = *impl_;
  if (name == impl.account) return;
  impl.random[impl.account] = impl.state.random;
  impl.state.random = impl.random.try_emplace(name, ScriptState::kFirstRandom).first->second;
  impl.account = name;
  impl.has_its_json = false;
}

void ScriptEngine::set_memory_bytes_max(size_t bytes) { impl_->state.memory_bytes_max = bytes; }
bool ScriptEngine::error_was_counted() const { return impl_->state.error_was_counted; }
size_t ScriptEngine::memory_bytes() const { return impl_->state.memory_bytes; }
size_t ScriptEngine::text_bytes() const { return impl_->text_bytes; }
size_t ScriptEngine::size() const { return impl_->by_sha.size(); }

}  // namespace cloakroom
