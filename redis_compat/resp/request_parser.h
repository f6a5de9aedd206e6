#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/resp/limits.h"

namespace cloakroom {

/// The words of one or more requests, in order. Most words point into the parsed input. A quoted
/// word of an inline request is decoded into `decoded`.
struct RequestWords {
  std::vector<std::string_view> views;
  std::list<std::string> decoded;

  void Clear() {
    views.clear();
    if (!decoded.empty()) decoded.clear();
  }
};

/// Parses a client's input into requests: RESP arrays of bulk strings, and inline requests. It owns
/// no input, but gets all unconsumed bytes each time. It remembers how far it has parsed an
/// unfinished request, so that no byte is scanned twice however the input is torn. Between requests
/// it takes the memory of one pointer.
class RequestParser {
 public:
  RequestParser();
  ~RequestParser();

  enum class Status : uint8_t {
    kRequest,    // appended the words of one request, at least one
    kNeedMore,   // the input ends within a request
    kError,      // see error(); the client must be disconnected
    kDiscarded,  // the request that Discard was called for has ended
  };

  struct Step {
    Status status;
    size_t consumed;  // bytes to drop from the front of the input before the next call
  };

  /// Parses the next request at the front of `input`. If the last call has consumed nothing,
  /// `input` must begin with the same bytes as then. They may lie elsewhere in memory.
  ///   words  gets the request's words, which point into `input`
  ///   cost   O(new bytes), and O(words) when the request is complete
  [[nodiscard]] Step Next(std::string_view input, const RequestLimits& limits, RequestWords& words);

  /// How many bytes of input the unfinished request needs at least. 0: that is not known.
  [[nodiscard]] size_t BytesNeeded() const;

  /// How many words of the unfinished request are parsed.
  [[nodiscard]] size_t words() const { return unfinished_ == nullptr ? 0 : ParsedWords(); }

  /// The least size that the unfinished request can have.
  [[nodiscard]] size_t known_bytes() const { return unfinished_ == nullptr ? 0 : KnownBytes(); }

  /// Makes Next consume the unfinished request as it arrives, without keeping its words. Returns
  /// false if no array is unfinished.
  [[nodiscard]] bool Discard();
  [[nodiscard]] bool discards() const;

  /// The text of the protocol error, without the leading "-ERR ".
  [[nodiscard]] const std::string& error() const;

  /// Forgets the unfinished request. The next call parses it from its beginning. A
  /// discarded request is kept, because its beginning is gone.
  void Reset();

 private:
  struct Unfinished;

  Step NextInline(std::string_view input, RequestWords& words);
  Step NextArray(std::string_view input, const RequestLimits& limits, RequestWords& words);
  Step Resume(std::string_view input, const RequestLimits& limits, RequestWords& words);
  Step Broken(std::string message);
  Unfinished& Suspend();
  Step NeedMore(size_t input_bytes);
  [[nodiscard]] size_t ParsedWords() const;
  [[nodiscard]] size_t KnownBytes() const;

  std::unique_ptr<Unfinished> unfinished_;
};

}  // namespace cloakroom
