#include "client/cli/incident/retrier.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/cli/table/pipeline.h"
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

Retrier::Retrier(Options options)
    : options_(std::move(options)), server_(WithReplyTimeout(options_.find_node())) {}

Result<ReplyTree> Retrier::Ask(const Conversation::ArgList& args) {
  std::optional<TimeMs> failing_since;
  while (!options_.is_interrupted()) {
    Result<ReplyTree> reply = server_.Ask(args);
    if (reply) return reply;
    const Error& error = reply.error();
    if (error.message.starts_with("ERR unknown"))
      return Fail(error.code, "this needs Cloakroom 0.4.0 or later: {}", error.message);
    const bool is_lost = error.code == Code::kUnavailable;
    if (!is_lost && !tables::IsTransient(error.message)) return reply;
    const TimeMs now = UvClock().MonotonicUs() / 1000;
    failing_since = failing_since.value_or(now);
    if (now - *failing_since >= options_.patience_ms)
      return Fail(Code::kUnavailable, "gave up after {} s: {}", options_.patience_ms / 1000,
                  error.message);
    has_repeated_ = true;
    options_.show_wait(error.message);
    UvClock::Sleep(kRetryPauseMs);
    if (is_lost) server_ = WithReplyTimeout(options_.find_node());
  }
  return Fail(Code::kUnavailable, "interrupted");
}

Result<void> Retrier::ForEachPage(Conversation::ArgList args,
                                  FunctionRef<Result<void>(ReplyTree& page, double done)> take) {
  args.insert(args.end(), {"CURSOR", "0"});
  do {
    TRY(ReplyTree reply, Ask(args));
    if (reply.elements.size() != 2)
      return Fail(Code::kVerbatim, "{} did not return a cursor", args.front());
    args.back() = reply.elements[0].text;
    const int64_t slot = reply.elements[0].Number() >> Table::kSlotOfCursorShift;
    const double done = std::clamp(static_cast<double>(slot) / kSlotCount, 0.0, 1.0);
    TRY_VOID(take(reply.elements[1], args.back() == "0" ? 1 : done));
  } while (args.back() != "0");
  return {};
}

}  // namespace cloakroom::incident
