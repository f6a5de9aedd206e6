#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/connections/buffers/output_buffer.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// The requests of one client that were forwarded to the primary and are not answered yet, in order
/// and with their bytes. If the primary is lost, the bytes can be sent to the next one.
class ForwardedRequests {
 public:
  /// What becomes of a request after its channel was lost.
  enum class Fate : uint8_t {
    kSend,       // it is sent, or sent again
    kUncertain,  // it may have been executed: the client gets an error
    kUnwatched,  // an EXEC that was not executed, and whose watches are lost: the client gets a
                 // null
  };

  struct Request {
    size_t bytes = 0;
    uint32_t hidden = 0;      // how many replies come before the one for the client
    int32_t db = -1;          // the database in which EXEC leaves the client; -1: no other
    bool silent = false;      // the client gets no reply
    bool repeatable = false;  // to execute it twice does no harm
    bool watched = false;     // an EXEC that depends on watched keys
    Fate fate = Fate::kSend;
    int32_t slot = -1;    // that of its keys; -1: it has none
    uint32_t ticket = 0;  // the place of its reply: see ReplyOrder
    uint32_t part = 0;    // of the client's Gathering, counted from 1; 0: it is no part
    // The primary that was lost while it had the request: see Lose. 0: none.
    uint32_t lost_with = 0;
    // A blocking command. With a timeout, that has kTimeoutDigits at timeout_at of its bytes.
    bool blocks = false;
    size_t timeout_at = 0;
    int64_t until_us = 0;  // in monotonic time; 0: it has no timeout

    /// Whether the reply that follows `before` others is handed on. A Gathering gets them all.
    [[nodiscard]] bool Shows(uint32_t before) const {
      return (before == hidden && !silent) || part != 0;
    }
  };

  /// The width of a timeout in milliseconds, so that a shorter one fits into its place.
  static constexpr size_t kTimeoutDigits = 15;

  /// The end of the buffer, for the bytes of a new request. Call Add when they are there.
  [[nodiscard]] std::string& Writer(StringPool& pool);
  /// Adds a request. Its length is what was appended since the last call.
  void Add(Request request);

  /// What the primary has not been sent.
  [[nodiscard]] std::string_view unsent() const { return std::string_view(text_).substr(sent_); }
  void Sent(size_t size_bytes) { sent_ += size_bytes; }
  /// Called when the last `size_bytes` that were given to the stream have surely not left.
  void Unsend(size_t size_bytes) { sent_ -= size_bytes; }
  /// Whether a part of any request was sent.
  [[nodiscard]] bool any_sent() const { return sent_ > begin_; }

  [[nodiscard]] bool empty() const { return first_ == requests_.size(); }
  [[nodiscard]] size_t size() const { return requests_.size() - first_; }
  [[nodiscard]] size_t bytes() const { return text_.size() - begin_; }
  [[nodiscard]] const Request& front() const { return requests_[first_]; }
  [[nodiscard]] const Request& back() const { return requests_.back(); }
  /// Removes the oldest request, which was answered.
  void Pop(StringPool& pool);
  void Clear(StringPool& pool);
  /// Gives tickets to all requests, beginning with `first`.
  void SetTickets(uint32_t first) {
    for (size_t i = first_; i < requests_.size(); ++i) requests_[i].ticket = first++;
  }
  /// Takes all requests out, with their bytes.
  ///   precondition  nothing of them was sent
  void TakeAll(StringPool& pool, FunctionRef<void(std::string_view bytes, Request request)> visit);

  /// Gives a blocking command the time that it has left. Precondition: nothing was sent.
  void UpdateTimeout(int64_t now_us);

  /// Decides the fate of each request after the channel was lost.
  ///   none_executed  whether the primary has said that it has executed none of them
  ///   primary        names that primary; never 0
  ///   has_stalled    whether a request with these bytes has kept its loop busy
  void Lose(bool none_executed, uint32_t primary,
            FunctionRef<bool(std::string_view bytes)> has_stalled);

 private:
  static constexpr size_t kMemoryKept = 64;             // places of an idle client
  static constexpr size_t kDeadMin = size_t{64} << 10;  // answered bytes before the buffer is moved

  std::string text_;
  size_t begin_ = 0;  // offset of the first request that is not answered
  size_t sent_ = 0;   // offset of the first byte that was not sent
  size_t added_ = 0;  // end of the last request
  std::vector<Request> requests_;
  size_t first_ = 0;  // index of the first request that is not answered
};

}  // namespace cloakroom
