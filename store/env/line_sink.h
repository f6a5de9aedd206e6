#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// A file of lines that is written in the background. It drops lines rather than block its caller.
class LineSink {
 public:
  virtual ~LineSink() = default;

  /// Queues whole lines, each of which ends with a newline.
  virtual void Append(std::string_view lines) = 0;

  struct Losses {
    uint64_t lines = 0;  // since the start
    std::string cause;   // of the newest loss
  };
  [[nodiscard]] virtual Losses losses() const = 0;
};

}  // namespace cloakroom
