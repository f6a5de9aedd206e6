#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cloakroom::bench {

/// Finds the ends of RESP2 and RESP3 replies without parsing their values. A load generator must be
/// faster than the server that it measures. This scanner needs the reply in one buffer, and so
/// takes 30 % fewer instructions for strings and arrays than the streaming one of
/// redis_compat/resp.
class ReplyScanner {
 public:
  enum class Found : uint8_t {
    kReply,   // reply() is complete
    kMore,    // the reply is incomplete: call again with the same bytes and more
    kBroken,  // the bytes are not RESP
  };

  /// Looks for the end of the reply at the beginning of `bytes`. After kMore, the next call must
  /// begin with the same bytes. It does not scan them again.
  [[nodiscard]] Found Next(std::string_view bytes);

  /// The complete reply that Next() found, with its last CRLF. Valid as long as the bytes are.
  [[nodiscard]] std::string_view reply() const { return reply_; }

  /// The text of the first error in the reply, at any depth, without '-' and CRLF. Empty if there
  /// is none.
  [[nodiscard]] std::string_view error() const { return error_; }

 private:
  /// Scans one element at scanned_. A container adds the number of its elements to pending_.
  Found ScanElement(std::string_view bytes);

  size_t scanned_ = 0;    // bytes of the current reply that are scanned
  uint64_t pending_ = 0;  // elements of the reply still to come; 0: between replies
  size_t error_at_ = 0;   // where the text of its first error begins; length 0: no error
  size_t error_length_ = 0;
  std::string_view reply_;
  std::string_view error_;
};

}  // namespace cloakroom::bench
