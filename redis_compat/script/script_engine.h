#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/script/script_host.h"
#include "redis_compat/script/shebang.h"
#include "store/base/double_text.h"
#include "store/base/result.h"

namespace cloakroom {

/// A compiled script.
struct Script {
  std::string text;
  std::string sha;
  Shebang shebang;
  int function = 0;  // reference in Lua's registry
  bool kept = false;
  std::list<const Script*>::iterator place{};  // unless kept: in the order of their last use
  mutable uint64_t mark = 0;                   // reserved for the caller; the engine ignores it
  mutable bool grows_keys = false;             // likewise
};

/// A script invocation, with the client's KEYS and ARGV.
struct ScriptCall {
  const Script& script;
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  bool reads_only = false;  // the script may not call write commands
};

/// Compiles and runs scripts in one Lua state, and caches them by text and by SHA-1.
class ScriptEngine {
 public:
  static constexpr size_t kUnkeptMax = 500;

  struct Options {
    std::string_view redis_version;  // the version for scripts; must have static lifetime
    DoubleStyle double_style = DoubleStyle::kShort;  // of a script's reply
    size_t memory_bytes_max = 0;  // Lua's memory limit; scripts that exceed it fail
  };
  ScriptEngine(ScriptHost& host, const Options& options);
  ~ScriptEngine();
  ScriptEngine(const ScriptEngine&) = delete;
  ScriptEngine& operator=(const ScriptEngine&) = delete;

  static constexpr size_t kShaBytes = 40;

  /// Returns the compiled script for `text`. At most kUnkeptMax scripts that were never loaded
  /// with `keep` stay cached, and the least recently used is evicted first.
  ///   errors  kInvalid  the script does not compile, or its shebang line is invalid
  [[nodiscard]] Result<const Script*> Load(std::string_view text, bool keep);
  /// Finds a script by its case-insensitive SHA-1. Returns nullptr if it is not cached.
  [[nodiscard]] const Script* Find(std::string_view sha) const;
  /// Drops all scripts and any state that they changed, such as library options.
  ///   precondition  no script is running
  void Flush();

  /// Runs a script, and appends its reply or its error.
  ///   protocol       the client's protocol
  ///   out_bytes_max  the reply is left incomplete once `out` exceeds this size
  void Run(const Script& script, std::span<const std::string_view> keys,
           std::span<const std::string_view> arguments, int protocol, std::string& out,
           size_t out_bytes_max = SIZE_MAX);

  /// Whether the last reply was an error from a command that the script called. The error
  /// statistics already include such an error.
  [[nodiscard]] bool error_was_counted() const;

  /// Selects the account for subsequent scripts. Each account has its own `cjson` settings and
  /// `math.random` sequence.
  void SetAccount(const std::string& name);
  void set_memory_bytes_max(size_t bytes);
  /// The memory that Lua has allocated.
  [[nodiscard]] size_t memory_bytes() const;
  /// The memory used by script source text.
  [[nodiscard]] size_t text_bytes() const;
  [[nodiscard]] size_t size() const;
  /// How many scripts Load has evicted from the cache.
  [[nodiscard]] uint64_t evictions() const { return evictions_; }
  void ResetEvictions() { evictions_ = 0; }

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
  uint64_t evictions_ = 0;
};

}  // namespace cloakroom
