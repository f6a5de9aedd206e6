#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/connections/client_greeting.h"

namespace cloakroom {

/// Reassembles the binary control messages that a primary sends between its replies: kWriteMark,
/// kConfirm, kAmendment and kExecuted.
class ControlReader {
 public:
  struct Message {
    char kind = 0;
    uint64_t number = 0;     // kConfirm: the time. kAmendment, kExecuted: the first number.
    std::string_view bytes;  // kWriteMark: a LastWrite. kAmendment: the bytes to append.
  };

  /// The kind of the control message that the next byte begins or continues, or 0 if it begins a
  /// reply.
  [[nodiscard]] char KindOf(char next) const {
    if (is_unfinished_) return buffer_.front();
    const bool is_control =
        next == kWriteMark || next == kConfirm || next == kAmendment || next == kExecuted;
    return is_control ? next : '\0';
  }
  /// Consumes all or part of one message from `input`, whose first byte must have a kind. Returns
  /// the message once it is complete. Its bytes are valid until the input or this reader changes.
  [[nodiscard]] std::optional<Message> Read(std::string_view& input);

 private:
  std::string buffer_;  // holds a message that arrives in pieces
  bool is_unfinished_ = false;
};

}  // namespace cloakroom
