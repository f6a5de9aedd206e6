#include "client/cli/incident/retrier.h"

#include <algorithm>
#include <utility>

#include "client/cli/connection/retry.h"
#include "store/base/hash.h"
#include "store/table/table.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::incident {
namespace {

constexpr TimeMs kRetryPauseMs = 200;

/// Sets a reply timeout, so that a hung node is treated like one that is down.
Conversation WithReplyTimeout(Endpoint endpoint) {
  endpoint.timeout = std::chrono::seconds(20);
  return {std::move(endpoint), false};
}

}  // namespace

double ShareBefore(const ReplyTree& cursor) {
  const int64_t slot = cursor.Number() >> Table::kSlotOfCursorShift;
  return cursor.text == "0" ? 1 : std::clamp(static_cast<double>(slot) / kSlotCount, 0.0, 1.0);
}

Retrier::Retrier(Options options)
    : options_(std::move(options)), server_(WithReplyTimeout(options_.find_node())) {}

Result<ReplyTree> Retrier::Ask(const Conversation::ArgList& args) {
  const auto check_interrupt = [this]() -> Result<void> {
    if (options_.is_interrupted()) return Fail(Code::kUnavailable, "interrupted");
    return {};
  };
  ReplyTree reply;
  const auto attempt = [&]() -> Result<void> {
    TRY(reply, server_.Ask(args));
    return {};
  };
  const auto pause = [&](const Error& error) {
    has_repeated_ = true;
    options_.show_wait(error.message);
    UvClock::Sleep(kRetryPauseMs);
    if (error.code == Code::kUnavailable) server_ = WithReplyTimeout(options_.find_node());
    return check_interrupt();
  };
  TRY_VOID(check_interrupt());
  UvClock clock;
  TRY_VOID(Retry(clock, options_.patience_ms, attempt, pause));
  return reply;
}

Result<void> Retrier::ForEachPage(Conversation::ArgList args,
                                  FunctionRef<Result<void>(ReplyTree& page, double done)> take) {
  args.insert(args.end(), {"CURSOR", "0"});
  do {
    TRY(ReplyTree reply, Ask(args));
    if (reply.elements.size() != 2)
      return Fail(Code::kVerbatim, "{} did not return a cursor", args.front());
    args.back() = reply.elements[0].text;
    TRY_VOID(take(reply.elements[1], ShareBefore(reply.elements[0])));
  } while (args.back() != "0");
  return {};
}

}  // namespace cloakroom::incident
