#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "redis_compat/connections/buffers/output_buffer.h"
#include "store/base/function_ref.h"

namespace cloakroom {

/// The unanswered requests of one channel, in order. Their bytes are kept, so that they can be sent
/// to the next primary after a failover.
class ForwardedRequests {
 public:
  /// What happens to a request after its channel is lost.
  enum class Fate : uint8_t {
    kSend,       // the request is sent or resent
    kUncertain,  // the request may have run, and the client gets an error
    kClose,      // the request may have run, and the client is disconnected
    kUnwatched,  // an unexecuted EXEC whose watches are lost: the client gets a null
  };

  struct Request {
    size_t bytes = 0;
    uint32_t hidden = 0;      // replies to skip before the one for the client
    int32_t db = -1;          // the client's database after EXEC; -1: unchanged
    bool muted = false;       // muted: the client gets no reply
    bool repeatable = false;  // executing it twice is harmless
    bool watched = false;     // an EXEC that depends on watched keys
    Fate fate = Fate::kSend;
    int32_t slot = -1;    // the slot of its keys; -1: none
    uint32_t ticket = 0;  // the request's position in the ReplyOrder
    uint32_t part = 0;    // the 1-based part number in the client's Gathering, or 0
    // The last primary that was lost with this request in flight: see Lose. 0: none.
    uint32_t lost_with = 0;
    bool blocks = false;
    bool closes_if_uncertain = false;  // see SlotRouter::ClosesIfUncertain
    // The offsets of the digits of a blocking command's timeout, or of the ages of logins.
    std::vector<size_t> spans{};
    int64_t spans_us = 0;  // the monotonic time for which those digits are right

    /// Whether the reply after `before` skipped ones is passed on. A Gathering receives all.
    [[nodiscard]] bool Shows(uint32_t before) const {
      return (before == hidden && !muted) || part != 0;
    }
  };

  /// Timeouts and ages are milliseconds of a fixed width, so that they can be updated in place.
  static constexpr size_t kSpanDigits = 15;

  /// Appends a command to `bytes` with `span_ms` as its argument `span_arg`, followed by `suffix`.
  /// Returns the offset of the digits.
  static size_t AppendWithSpan(std::string& bytes, Args args, size_t span_arg, TimeMs span_ms,
                               std::string_view suffix = {});
  /// Appends a command to `bytes`. If it has AUTHAGE, that grows by the steady time from
  /// `received_ms` to `now`, and its offset is added to `spans`.
  static void AppendAged(std::string& bytes, const CommandSpec& spec, Args args, TimeMs received_ms,
                         TimeMs now, std::vector<size_t>& spans);

  /// The string to append a new request to. Call Add afterwards.
  [[nodiscard]] std::string& Writer(StringPool& pool);
  /// Adds a request that consists of the bytes appended since the last call.
  void Add(Request request);

  /// The bytes that have not been passed to the stream yet.
  [[nodiscard]] std::string_view unsent() const { return std::string_view(text_).substr(sent_); }
  void Sent(size_t size_bytes) { sent_ += size_bytes; }
  /// Marks the last `size_bytes` as unsent, because the stream has certainly not written them.
  void Unsend(size_t size_bytes) { sent_ -= size_bytes; }
  /// Whether a part of any request was sent.
  [[nodiscard]] bool any_sent() const { return sent_ > begin_; }

  /// Records that the primary has executed all requests, until the next Add or Lose.
  void MarkExecuted() { are_executed_ = true; }
  /// Whether each request is answered or known to be executed.
  [[nodiscard]] bool are_executed() const { return are_executed_ || empty(); }

  [[nodiscard]] bool empty() const { return first_ == requests_.size(); }
  [[nodiscard]] size_t size() const { return requests_.size() - first_; }
  [[nodiscard]] size_t bytes() const { return text_.size() - begin_; }
  [[nodiscard]] const Request& front() const { return requests_[first_]; }
  [[nodiscard]] const Request& back() const { return requests_.back(); }
  /// Removes the oldest request, which was answered.
  void Pop(StringPool& pool);
  void Clear(StringPool& pool);
  /// Assigns consecutive tickets to all requests, starting at `first`.
  void SetTickets(uint32_t first) {
    for (size_t i = first_; i < requests_.size(); ++i) requests_[i].ticket = first++;
  }
  /// Removes all requests, passing each to `visit`. Requires !any_sent().
  void TakeAll(StringPool& pool,
               FunctionRef<void(std::string_view bytes, const Request& request)> visit);

  /// Replaces the last `removed` bytes of the oldest request. Returns false unless that is a
  /// blocking command which has been sent.
  [[nodiscard]] bool AmendFront(size_t removed, std::string_view appended);
  /// Brings the requests' timeouts and ages up to date. Requires !any_sent().
  void UpdateSpans(int64_t now_us);

  /// Sets the Fate of each request after the channel was lost.
  ///   none_executed  whether the primary is known to have executed none of them
  ///   primary        identifies the lost primary; never 0
  ///   has_stalled    whether a request with these bytes has stalled a primary's event loop
  void Lose(bool none_executed, uint32_t primary,
            FunctionRef<bool(std::string_view bytes)> has_stalled);
  [[nodiscard]] bool AnyHas(Fate fate) const;

 private:
  static constexpr size_t kMemoryKept = 64;             // request capacity kept while idle
  static constexpr size_t kDeadMin = size_t{64} << 10;  // answered bytes before text_ is compacted

  std::string text_;
  size_t begin_ = 0;  // offset of the first request that is not answered
  size_t sent_ = 0;   // offset of the first byte that was not sent
  size_t added_ = 0;  // end of the last request
  std::vector<Request> requests_;
  size_t first_ = 0;  // index of the first request that is not answered
  bool are_executed_ = false;
};

}  // namespace cloakroom
