#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/double_text.h"
#include "store/base/put.h"
#include "store/base/result.h"

namespace cloakroom {

/// Appends one reply to a client's output, in the client's protocol. A handler that fails need not
/// undo what it has written: the dispatcher replaces it with the error. The writers return
/// Result<void>, so that a handler can end with `return reply.Integer(n)`.
///
/// Small pieces are collected in a buffer, so most replies take a single append. Nothing else may
/// append to the output before Flush.
///
/// Once the output exceeds `bytes_max`, the reply is truncated (`is_cut`) and must not be sent.
class Reply {
 public:
  Reply(std::string& out, int protocol, size_t bytes_max = SIZE_MAX,
        DoubleStyle double_style = DoubleStyle::kShort)
      : out_(out), bytes_max_(bytes_max), protocol_(protocol), double_style_(double_style) {}
  ~Reply() { Flush(); }
  Reply(const Reply&) = delete;
  Reply& operator=(const Reply&) = delete;

  [[nodiscard]] int protocol() const { return protocol_; }
  void set_protocol(int protocol) { protocol_ = protocol; }  // HELLO
  [[nodiscard]] DoubleStyle double_style() const { return double_style_; }

  Result<void> Ok();                           // +OK
  Result<void> Simple(std::string_view line);  // +line
  Result<void> Integer(int64_t value);         // :n
  Result<void> Bulk(std::string_view bytes);   // $n
  Result<void> BulkInteger(int64_t value);     // $n with the decimal text
  /// Writes an element of a map: Bulk(name), then Bulk(value).
  Result<void> Pair(std::string_view name, std::string_view value);
  /// Writes an element of a map: Bulk(name), then Integer(value).
  template <size_t N>
  Result<void> NamedInteger(const char (&name)[N], int64_t value) {
    constexpr size_t kSize = N - 1;
    static_assert(kSize >= 1 && kSize <= 9, "a name of one digit's length");
    constexpr char kHead[] = {'$', static_cast<char>('0' + kSize), '\r', '\n'};
    char* end = Tail(kSize + kNamedBytesMax);
    end = std::copy(kHead, kHead + sizeof kHead, end);
    end = std::copy(name, name + kSize, end);
    *end++ = '\r';
    *end++ = '\n';
    *end++ = ':';
    end = PutInteger(end, value);
    *end++ = '\r';
    *end++ = '\n';
    Wrote(end);
    return {};
  }
  Result<void> Null();                                // $-1, or _ in RESP3
  Result<void> NullArray();                           // *-1, or _ in RESP3
  Result<void> Array(size_t count);                   // the header; the elements follow
  Result<void> Map(size_t pairs);                     // %n, or *2n in RESP2
  Result<void> Set(size_t count);                     // ~n, or *n in RESP2
  Result<void> Push(size_t count);                    // >n, or *n in RESP2
  Result<void> Double(double value);                  // ,x, or a bulk string in RESP2
  Result<void> Verbatim(std::string_view text);       // =n txt:, or a bulk string in RESP2
  Result<void> Error(const cloakroom::Error& error);  // -WORD message

  /// Appends bytes that are already RESP-encoded.
  void Put(std::string_view bytes);

  /// DeferArray and SettleArray write an array whose size is not known before its elements are
  /// written. DeferArray returns where the array begins. SettleArray inserts the header there,
  /// which moves the elements once. Inner arrays are settled first.
  [[nodiscard]] size_t DeferArray();
  void SettleArray(size_t place, size_t count);

  /// Where the next element begins.
  [[nodiscard]] size_t place() const { return out_.size() + used_; }
  /// Corrects the header at `place`, whose array or map has `pairs` fewer than announced.
  void UncountPairs(size_t place, size_t pairs);

  /// Appends the buffer to the output.
  void Flush() {
    if (used_ == 0) return;
    if (!is_cut()) [[likely]]
      out_.append(text_, used_);
    else
      dropped_ += used_;
    used_ = 0;
  }
  [[nodiscard]] size_t bytes_max() const { return bytes_max_; }
  [[nodiscard]] bool is_cut() const { return out_.size() > bytes_max_; }
  /// The size that the output would have if the reply were not truncated.
  [[nodiscard]] size_t uncut_size() const { return out_.size() + dropped_ + used_; }
  [[nodiscard]] size_t longest_cut_value() const { return longest_cut_value_; }
  /// Raises the limit to `bytes_max`, and allocates that much output at once.
  void Reserve(size_t bytes_max);
  /// Flushes and returns the output. The reference is valid until the next write.
  [[nodiscard]] std::string& out() {
    Flush();
    return out_;
  }

 private:
  static constexpr size_t kTextBytes = 1024;
  static constexpr size_t kNamedBytesMax = 7 + kIntegerTextMax + 2;

  /// Returns buffer space for `bytes` <= kTextBytes. After writing, pass the end to Wrote.
  [[nodiscard]] char* Tail(size_t bytes) {
    if (kTextBytes - used_ < bytes) [[unlikely]]
      Flush();
    return text_ + used_;
  }
  void Wrote(const char* end) { used_ = static_cast<size_t>(end - text_); }
  /// Appends `type`, `n` and CRLF.
  void Header(char type, int64_t n);

  std::string& out_;
  size_t bytes_max_;
  size_t dropped_ = 0;
  size_t longest_cut_value_ = 0;
  int protocol_;
  DoubleStyle double_style_;
  size_t used_ = 0;
  char text_[kTextBytes];
};

}  // namespace cloakroom
