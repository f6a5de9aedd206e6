#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cloakroom {

/// What scripts can ask of the server.
class ScriptHost {
 public:
  /// A buffer for words or replies that has grown beyond this is freed between two commands.
  static constexpr size_t kKeptBytesMax = size_t{64} << 10;

  /// Executes a command for the running script. Appends the reply to `out`, in RESP 2 or 3.
  ///   words_bytes  the size of all words together
  ///   room_bytes   a longer reply becomes an error
  ///   returns      how much memory all commands of the script have taken so far: their record,
  ///                the data that they have added beyond it, and messages that wait for its end
  [[nodiscard]] virtual size_t CallFromScript(std::span<const std::string_view> words,
                                              size_t words_bytes, int protocol, size_t room_bytes,
                                              std::string& out) = 0;
  /// Whether the script's client has the rights for a command. No value: there is no such command.
  [[nodiscard]] virtual std::optional<bool> MayCall(
      std::span<const std::string_view> words) const = 0;
  /// Writes a printable line to the server's log. Levels are those of Redis, from 0 (debug) to 3
  /// (warning).
  virtual void LogFromScript(int level, std::string_view line) = 0;
  /// Lets others use the processor. Called about every 100 us while a script runs. Returns whether
  /// the script must end at once.
  [[nodiscard]] virtual bool LetOthersRun() = 0;

 protected:
  ~ScriptHost() = default;
};

}  // namespace cloakroom
