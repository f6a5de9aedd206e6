#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/script/script_host.h"
#include "redis_compat/script/shebang.h"
#include "store/base/result.h"

namespace cloakroom {

/// A compiled script.
struct Script {
  std::string text;
  std::string sha;
  Shebang shebang;
  int function = 0;  // reference in Lua's registry
  bool kept = false;
  mutable uint64_t used = 0;  // number of the run that has used it last
  mutable uint64_t mark = 0;  // the caller's own; the engine does not use it
};

/// A call of a script, with the client's KEYS and ARGV.
struct ScriptCall {
  const Script& script;
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  bool reads_only = false;  // the script may not call commands that write
};

/// Compiles and runs scripts in one Lua state. It keeps them by their text and by its SHA-1.
class ScriptEngine {
 public:
  static constexpr size_t kUnkeptMax = 500;

  struct Options {
    std::string_view redis_version;  // what scripts see; static
    size_t memory_bytes_max = 0;     // memory limit of Lua; beyond it, scripts fail
  };
  ScriptEngine(ScriptHost& host, const Options& options);
  ~ScriptEngine();
  ScriptEngine(const ScriptEngine&) = delete;
  ScriptEngine& operator=(const ScriptEngine&) = delete;

  static constexpr size_t kShaBytes = 40;

  /// The compiled script with this text. Scripts that were never loaded with `keep` are forgotten
  /// when there are more than kUnkeptMax of them, the least recently used first.
  ///   errors  kInvalid  it cannot be compiled, or its first line is wrong
  [[nodiscard]] Result<const Script*> Load(std::string_view text, bool keep);
  /// The script with this SHA-1, in letters of any case, or nullptr.
  [[nodiscard]] const Script* Find(std::string_view sha) const;
  /// Forgets all scripts, and what they have changed, such as options of libraries.
  ///   precondition  no script runs
  void Flush();

  /// Runs a script, and appends its reply or its error.
  ///   protocol       the client's protocol
  ///   out_bytes_max  the reply stops, unfinished, when `out` is larger
  void Run(const Script& script, std::span<const std::string_view> keys,
           std::span<const std::string_view> arguments, int protocol, std::string& out,
           size_t out_bytes_max = SIZE_MAX);

  /// Whether the last reply was an error of a command that the script had called. Such an error has
  /// been counted already.
  [[nodiscard]] bool error_was_counted() const;

  /// Sets whose scripts run from now on. Each account has its own settings of `cjson`, and its own
  /// sequence of `math.random`.
  void SetAccount(const std::string& name);
  void set_memory_bytes_max(size_t bytes);
  /// The memory that Lua has allocated.
  [[nodiscard]] size_t memory_bytes() const;
  /// The memory of the scripts' texts.
  [[nodiscard]] size_t text_bytes() const;
  [[nodiscard]] size_t size() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
