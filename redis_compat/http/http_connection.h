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
/// Sends the response to a request. Call at most once. Does nothing if the peer has disconnected.
using RespondHttp = std::function<void(const HttpResponse& response)>;
/// A request handler. Calls `respond` immediately, or later from the event loop.
using HandleHttp = std::function<void(const HttpRequest& request, const RespondHttp& respond)>;

/// One HTTP connection. Handles requests one at a time, and stops reading while the peer has
/// not consumed the previous response.
class HttpConnection final : private StreamEvents {
 public:
  /// The timeout for each request, from the previous response until the peer has consumed this
  /// one. Prometheus scrapes at least once a minute.
  static constexpr TimeMs kPatienceMs = 75'000;
  /// How long to discard input after the final response. Closing a socket with unread input
  /// would make the kernel drop the response.
  static constexpr TimeMs kLingerMs = 1000;

  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    HttpLimits limits{};
  };
  /// `ended` is called once, after the stream is closed. It must not destroy the connection.
  HttpConnection(const Env& env, StreamPtr stream, const HandleHttp& answer,
                 std::function<void()> ended);
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  /// Closes the stream. Idempotent.
  void Close();
  [[nodiscard]] bool closed() const { return state_ == State::kClosed; }
  /// The monotonic time of the last response, or of the accept if there was none.
  [[nodiscard]] int64_t since_us() const { return since_us_; }

 private:
  enum class State : uint8_t {
    kReading,    // waiting for a request
    kAwaiting,   // waiting for an asynchronous handler
    kWriting,    // waiting for the peer to consume the response
    kLingering,  // the final response was sent; discarding further input
    kClosed,
  };

  // StreamEvents
  [[nodiscard]] std::span<char> ReadSpace() override;
  void Received(size_t size_bytes) override;
  void Ended() override { Close(); }  // reads pause while a response is pending
  void Broken() override { Close(); }
  void Written() override;

  void AnswerRequests();
  void Ask(HttpRequest request);
  void Send(const HttpResponse& response, const HttpRequest& request, bool last);
  void Answered();

  Env env_;
  StreamPtr stream_;
  const HandleHttp& answer_;
  std::shared_ptr<HttpRequest> asked_;  // the request being handled
  std::function<void()> ended_;
  std::unique_ptr<Timer> timer_;
  State state_ = State::kReading;
  bool last_ = false;    // the current response is the final one
  bool unread_ = false;  // the peer may have sent more than was read
  int64_t since_us_ = 0;
  size_t input_bytes_ = 0;
  std::string input_;  // grows until a request is complete or exceeds the limits
};

}  // namespace cloakroom
