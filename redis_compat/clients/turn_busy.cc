// A turn while a slow script is under way.

#include <utility>

#include "redis_compat/clients/turn.h"

namespace cloakroom {

void Turn::RunBusy() {
  meter_.Wake();
  executed_ = 0;
  late_ = false;
  ++turn_;
  in_run_ = true;
  pushed_late_ = false;
  for (uint32_t served = 0; served < kGroup && dispatcher_.answers_while_busy(); ++served) {
    Connection* const connection = Pick();
    if (connection == nullptr) break;
    AnswerBusy(*connection);
  }
  std::string& out = in_script_->output.Writer(pool_);
  const bool marks = in_script_->client.takes_write_marks;
  const size_t mark = marks ? BeginMark(nullptr, out) : 0;
  const size_t start = out.size();
  const auto outcome = dispatcher_.ContinueScript(out);
  if (marks) EndMark(in_script_->client, mark, out);
  if (outcome) {
    Connection& connection = *std::exchange(in_script_, nullptr);
    MoveTo(connection, Queue::kRunning);
    NeedsFlush(connection);
    Finish(connection, *outcome, start);
    if (std::exchange(script_is_orphan_, false)) Close(connection);
    if (connection.queue == Queue::kRunning) MoveTo(connection, Queue::kBacklog);
    ResumePaused();
  }
  FlushAll();
  in_run_ = false;
  EmptyArena();
  DestroyClosed();
  arena_.Reset();
}

void Turn::AnswerBusy(Connection& connection) {
  if (connection.client.waits) {  // it was resumed just before the script began
    connection.SetReading(false);
    MoveTo(connection, Queue::kPaused);
    return;
  }
  items_.clear();
  visits_.clear();
  words_.Clear();
  Parse(connection);
  for (const Item& item : items_) {
    if (connection.queue != Queue::kRunning) break;
    if (forwarding_ != nullptr && Forwards(item)) continue;
    if (item.malformed) {
      EndMalformed(connection);
      break;
    }
    dispatcher_.ExecuteWhileBusy(connection.client, Words(item), item.prepared,
                                 connection.output.Writer(pool_));
    ++executed_;
    ++connection.taken;
    connection.Executed(item.bytes);
    NeedsFlush(connection);
    if (connection.client.close_after_reply) CloseAfterReply(connection);
  }
  AfterGroup();
}

}  // namespace cloakroom
