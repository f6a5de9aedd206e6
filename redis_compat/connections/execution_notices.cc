#include "redis_compat/connections/execution_notices.h"

#include <string>
#include <utility>

#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/connections/connection.h"
#include "store/base/coding.h"

namespace cloakroom {

void ExecutionNotices::Step(Connection& connection) {
  if (!connection.output.held()) {
    state_ = State::kIdle;
    return;
  }
  // A command that is polled, or that this node has forwarded, has effects to come in other shards.
  const bool has_executed_all =
      connection.queue == Connection::Queue::kIdle && connection.input().size() == 0 &&
      connection.client.reply.polled == 0 && connection.forwarded_bytes == 0;
  if (state_ != State::kDue || !has_executed_all) return;
  std::string notice(1, kExecuted);
  AppendInt(notice, connection.client.usage.net_input_bytes);
  if (connection.output.SendAhead(connection.stream(), std::move(notice))) state_ = State::kSent;
}

}  // namespace cloakroom
