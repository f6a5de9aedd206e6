#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cloakroom {

/// The interface through which a running script uses the server.
class ScriptHost {
 public:
  /// Argument and reply buffers that grow beyond this size are freed between commands.
  static constexpr size_t kKeptBytesMax = size_t{64} << 10;

  /// Executes a command for the running script. Appends the reply to `out`, in RESP 2 or 3.
  ///   args_bytes  the total size of the arguments
  ///   free_bytes  a longer reply becomes an error
  ///   returns     the memory used by all of the script's commands so far: their log record, any
  ///               data added beyond that, and messages queued until the script ends
  [[nodiscard]] virtual size_t CallFromScript(std::span<const std::string_view> args,
                                              size_t args_bytes, int protocol, size_t free_bytes,
                                              std::string& out) = 0;
  /// Counts an error that the script itself has put into an array or map of its reply.
  virtual void CountError(std::string_view /*reply*/) {}
  /// Whether the script's client is permitted to run a command. nullopt if the command is unknown.
  [[nodiscard]] virtual std::optional<bool> MayCall(
      std::span<const std::string_view> args) const = 0;
  /// Writes a printable line to the server's log. `level` is from 0 (debug) to 3 (warning).
  virtual void LogFromScript(int level, std::string_view line) = 0;
  /// Lets the server do other work. Called about every 100 us while a script runs. Returns true
  /// if the script must abort immediately.
  [[nodiscard]] virtual bool LetOthersRun() = 0;

 protected:
  ~ScriptHost() = default;
};

}  // namespace cloakroom
