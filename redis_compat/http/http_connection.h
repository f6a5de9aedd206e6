#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "redis_compat/http/http_request.h"
#include "redis_compat/http/http_response.h"
#include "store/env/clock.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

using AnswerHttp = std::function<HttpResponse(const HttpRequest& request)>;
/// Takes the answer to a request, once. Does nothing if the peer has left.
using RespondHttp = std::function<void(const HttpResponse& response)>;
/// Calls `respond` at once, or later from the loop.
using HandleHttp = std::function<void(const HttpRequest& request, const RespondHttp& respond)>;

/// One peer that speaks HTTP. Its requests are answered one after the other: while it does not take
/// an answer, nothing more is read from it.
class HttpConnection final : private StreamEvents {
 public:
  /// How long the peer has for each request, from the answer before until it has taken its own.
  /// Prometheus asks once a minute or more often.
  static constexpr TimeMs kPatienceMs = 75'000;
  /// How long the peer may go on sending what is not read any more. If the stream were closed at
  /// once, the kernel would drop the answer.
  static constexpr TimeMs kLingerMs = 1000;

  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    HttpLimits limits{};
  };
  /// `ended` is called once, when the stream has been closed. It must not destroy the connection.
  HttpConnection(const Env& env, StreamPtr stream, const HandleHttp& answer,
                 std::function<void()> ended);
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  /// Closes the stream, unless it is closed.
  void Close();
  [[nodiscard]] bool closed() const { return state_ == State::kClosed; }
  /// When it was last answered, or accepted, by the monotonic clock.
  [[nodiscard]] int64_t since_us() const { return since_us_; }

 private:
  enum class State : uint8_t {
    kReading,    // waits for a request
    kAwaiting,   // waits for an answer that comes later
    kWriting,    // waits until the peer has taken an answer
    kLingering,  // the last answer is sent: drops what still comes
    kClosed,
  };

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override { Close(); }  // never while an answer waits: nothing is read then
  void Broken() override { Close(); }
  void Written() override;

  void AnswerRequests();
  void Ask(HttpRequest request);
  void Send(const HttpResponse& response, const HttpRequest& request, bool last);
  void Answered();

  Env env_;
  StreamPtr stream_;
  const HandleHttp& answer_;
  std::shared_ptr<HttpRequest> asked_;  // the request whose answer is being made
  std::function<void()> ended_;
  std::unique_ptr<Timer> timer_;
  State state_ = State::kReading;
  bool last_ = false;    // no request is read after this answer
  bool unread_ = false;  // the peer may have sent more than was read
  int64_t since_us_ = 0;
  size_t input_bytes_ = 0;
  std::string input_;  // grows until a request is complete or over the limits
};

}  // namespace cloakroom
