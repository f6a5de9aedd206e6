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

/// The arguments of one or more requests, in order. They point into the parsed input, except
/// for quoted inline arguments, which are stored in `decoded`.
struct RequestArgs {
  std::vector<std::string_view> views;
  std::list<std::string> decoded;

  void Clear() {
    views.clear();
    if (!decoded.empty()) decoded.clear();
  }
};

/// An incremental parser for client requests: RESP arrays of bulk strings, and inline requests.
/// The caller owns the input and passes all unconsumed bytes on each call. The parser remembers
/// its position in an unfinished request, so no byte is scanned twice however the input is
/// fragmented. Between requests, its state is a single pointer.
class RequestParser {
 public:
  RequestParser();
  ~RequestParser();

  enum class Status : uint8_t {
    kRequest,    // appended the arguments of one request, at least one
    kNeedMore,   // the input ends within a request
    kError,      // see error(); the client must be disconnected
    kDiscarded,  // reached the end of the request that Discard skipped
  };

  struct Step {
    Status status;
    size_t consumed;  // bytes to drop from the front of the input before the next call
  };

  /// Parses the next request at the front of `input`. If the previous call consumed nothing,
  /// `input` must start with the same bytes, although they may have moved in memory.
  ///   args  receives the request's arguments, which point into `input`
  ///   cost  O(new bytes), plus O(arguments) when the request is complete
  [[nodiscard]] Step Next(std::string_view input, const RequestLimits& limits, RequestArgs& args);

  /// Returns the minimum input size that the unfinished request needs, or 0 if unknown.
  [[nodiscard]] size_t BytesNeeded() const;

  /// The number of arguments parsed so far in the unfinished request.
  [[nodiscard]] size_t arg_count() const { return unfinished_ == nullptr ? 0 : ParsedArgs(); }

  /// A lower bound on the size of the unfinished request.
  [[nodiscard]] size_t known_bytes() const { return unfinished_ == nullptr ? 0 : KnownBytes(); }

  /// Makes Next skip the rest of the unfinished request as it arrives, without storing
  /// arguments. Returns false if no array request is unfinished.
  [[nodiscard]] bool Discard();
  [[nodiscard]] bool discards() const;

  /// The text of the protocol error, without the leading "-ERR ".
  [[nodiscard]] const std::string& error() const;

  /// Forgets the unfinished request, so that the next call parses it from the start. Has no
  /// effect on a request being discarded, because its start was already consumed.
  void Reset();

 private:
  struct Unfinished;

  Step NextInline(std::string_view input, RequestArgs& args);
  Step NextArray(std::string_view input, const RequestLimits& limits, RequestArgs& args);
  Step Resume(std::string_view input, const RequestLimits& limits, RequestArgs& args);
  Step Broken(std::string message);
  Unfinished& Suspend();
  Step NeedMore(size_t input_bytes);
  [[nodiscard]] size_t ParsedArgs() const;
  [[nodiscard]] size_t KnownBytes() const;

  std::unique_ptr<Unfinished> unfinished_;
};

}  // namespace cloakroom
