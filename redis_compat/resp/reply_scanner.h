#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace cloakroom {

/// Finds reply boundaries in a RESP2 or RESP3 stream without decoding the replies. Accepts the
/// stream in chunks of any size, and buffers nothing.
class ReplyScanner {
 public:
  enum class Status : uint8_t {
    kEnd,       // a reply or a push ends here
    kNeedMore,  // the input is empty, or ends inside a reply or push
    kError,     // protocol error; the scanner cannot continue
  };

  struct Step {
    Status status;
    size_t consumed;  // bytes that belong to the reply or push; 0 for kError
  };

  /// Scans `bytes` up to the end of one reply or push, continuing from the previous call.
  ///   cost  O(consumed), but the contents of strings are skipped
  [[nodiscard]] Step Next(std::string_view bytes);

  /// Whether the last call stopped inside a reply or push.
  [[nodiscard]] bool unfinished() const { return left_ > 0; }
  /// Whether the last call scanned a push, which does not answer a request.
  [[nodiscard]] bool is_push() const { return is_push_; }
  /// Whether the last reply was a non-empty array, set or map.
  [[nodiscard]] bool has_elements() const { return has_elements_; }

 private:
  /// What the next byte belongs to.
  enum class Part : uint8_t {
    kType,     // the first byte of a reply or element
    kLine,     // a value that ends with its line
    kLength,   // the length of a string, or the number of elements
    kContent,  // a string, with the CRLF after it
  };

  [[nodiscard]] bool TakeType(char type);
  [[nodiscard]] bool TakeLengthByte(char byte);
  [[nodiscard]] bool TakeLength();
  void EndElement();

  uint64_t left_ = 0;           // elements remaining in the reply
  uint64_t content_bytes_ = 0;  // bytes remaining in the current string
  uint64_t length_ = 0;
  Part part_ = Part::kType;
  char type_ = 0;
  uint8_t digits_ = 0;  // digits read into `length_`
  bool is_null_ = false;
  bool is_first_ = false;  // the current element is the top-level one
  bool is_push_ = false;
  bool has_elements_ = false;
};

}  // namespace cloakroom
