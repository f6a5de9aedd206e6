// Requests that only the primary of a cluster can answer.

#include "redis_compat/clients/client_greeting.h"
#include "redis_compat/clients/turn.h"
#include "redis_compat/forwarding/forwarding.h"

namespace cloakroom {

/// Forwards a request to the primary, or has it wait for earlier replies of the primary. Returns
/// false if it is to be executed here.
bool Turn::Forwards(const Item& item) {
  Connection& connection = *item.connection;
  const Command* const command = item.malformed ? nullptr : item.prepared.command;
  if (command != nullptr &&
      forwarding_->IsPlainlyHere(connection, *command->spec, item.prepared.first_key)) [[likely]]
    return false;
  switch (forwarding_->Take(connection, command, Words(item), item.prepared.first_key,
                            connection.input().unread().substr(0, item.bytes))) {
    case Forwarding::Verdict::kHere:
      return false;
    case Forwarding::Verdict::kPaused:
      connection.ParseAgain();
      connection.SetReading(false);
      MoveTo(connection, Queue::kPaused);
      return true;
    case Forwarding::Verdict::kWait:
      connection.ParseAgain();
      connection.SetReading(false);
      MoveTo(connection, Queue::kForwarding);
      return true;
    case Forwarding::Verdict::kForwarded:
      ++executed_;
      ++connection.taken;
      connection.Executed(item.bytes);
      return true;
    case Forwarding::Verdict::kElsewhere:
      EndForwarded(connection);
      return true;
  }
  return false;
}

/// Marks a connection whose next reply only the primary may send.
void Turn::NoteLease(const Item& item) {
  if (item.prepared.command == nullptr) return;
  const CommandSpec& spec = *item.prepared.command->spec;
  // The queue of EXEC may have commands for the primary.
  if (NeedsPrimary(spec) || (spec.flags & kRunsQueue) != 0) item.connection->leased = true;
}

/// Leaves room for a kWriteMark before the reply to `command`, and returns where. npos: the command
/// only reads.
size_t Turn::BeginMark(const Command* command, std::string& out) {
  if (command != nullptr && (command->spec->flags & kReadonly) != 0) return std::string::npos;
  out.append(1 + LastWrite::kBytes, kWriteMark);
  return out.size() - 1 - LastWrite::kBytes;
}

/// Fills the mark in, or removes it if no reply follows.
void Turn::EndMark(const ClientState& client, size_t at, std::string& out) {
  if (out.size() == at + 1 + LastWrite::kBytes) return out.resize(at);
  const LastWrite write{dispatcher_.shard().newest().epoch, client.written, client.LossNow()};
  write.StoreAt(&out[at + 1]);
}

void Turn::Answered(Connection& connection, bool continues) {
  if (connection.queue == Queue::kClosed) return;
  meter_.Wake();
  NeedsFlush(connection);
  scheduler_.RequestTurn();
  if (connection.PendingBytes() > kOutputUnchecked && CheckOutputLimit(connection)) return;
  if (!continues || connection.queue != Queue::kForwarding) return;
  connection.SetReading(true);
  connection.taken = 0;
  MoveTo(connection, Queue::kFresh);
}

void Turn::EndForwarded(Connection& connection) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  // The script of this client has not ended, so it cannot be said whether it is executed.
  if (&connection == in_script_) return Close(connection);
  // A blocked command has no reply yet, so the farewell needs no lease.
  if (connection.PendingBytes() == 0) connection.leased = false;
  // A command that waits for a job, such as a login in another shard, has begun.
  const bool has_begun = connection.client.awaited_job != 0;
  connection.output.Writer(pool_).push_back(has_begun ? kRepliesLost : kFarewell);
  CloseAfterReply(connection);
}

}  // namespace cloakroom
