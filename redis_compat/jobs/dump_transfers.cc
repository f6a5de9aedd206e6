#include "redis_compat/jobs/dump_transfers.h"

#include <fmt/format.h>

#include "redis_compat/jobs/dump_saves.h"
#include "store/base/log.h"
#include "store/env/process_id.h"

namespace cloakroom {
namespace {

// A client gets no more RDB data while its unsent output exceeds this size.
constexpr size_t kDumpUnsentBytes = size_t{64} << 10;

}  // namespace

void DumpTransfers::Add(Connection& connection) {
  Log(LogLevel::kNotice, "Client {} requested an RDB file", connection.client.origin.address);
  waiting_.push_back(&connection);
}

void DumpTransfers::Remove(const Connection& connection) {
  if (idle()) return;
  if (waiting_.front() == &connection) {
    dump_.reset();
    mark_.clear();
  }
  std::erase(waiting_, &connection);
}

bool DumpTransfers::Step() {
  if (idle()) return false;
  Connection& connection = *waiting_.front();
  if (connection.queue == Connection::Queue::kClosed ||
      connection.queue == Connection::Queue::kClosing) {
    Remove(connection);
    return !idle();
  }
  if (dump_ == nullptr) {
    dump_ = std::make_unique<DumpJob>(shard_, persistence_, DumpOptions(settings_));
    took_ms_ = shard_.steady();
  }
  const Result<bool> more = dump_->Step();
  if (!more) {
    GiveUp(connection, more.error().message);
    return !idle();
  }
  if (connection.PendingBytes() > kDumpUnsentBytes) {
    // An RDB transfer blocks snapshots, so a client that stops reading must time out.
    if (shard_.steady() - took_ms_ <= TimeMs{settings_.replication_timeout_s} * 1000) return *more;
    GiveUp(connection, "aborted because the client has read nothing for repl-timeout");
    return !idle();
  }
  took_ms_ = shard_.steady();
  const std::string piece = dump_->Take();
  if (piece.empty()) return *more;
  if (mark_.empty()) {
    mark_ = RandomProcessId(env_.random);
    iteration_.replies().Push(connection, fmt::format("$EOF:{}\r\n", mark_));
  }
  iteration_.replies().Push(connection, piece);
  if (!dump_->done()) return true;
  iteration_.replies().Push(connection, mark_);
  iteration_.replies().CloseAfterReply(connection);
  Remove(connection);
  return !idle();
}

/// Aborts an RDB transfer. Once data has been sent, an error reply is impossible, and the client
/// detects the failure by the missing end marker.
void DumpTransfers::GiveUp(Connection& connection, std::string_view reason) {
  Log(LogLevel::kWarning, "The RDB file for client {} was {}", connection.client.origin.address,
      reason);
  if (mark_.empty()) {
    iteration_.replies().CloseWithError(connection,
                                        fmt::format("-ERR The RDB file was {}\r\n", reason));
  } else {
    iteration_.queues().Close(connection);
  }
  Remove(connection);
}

}  // namespace cloakroom
