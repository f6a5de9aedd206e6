#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "store/sessions/capture_sink.h"
#include "store/sessions/ended_sessions.h"
#include "store/sessions/session_space.h"
#include "store/table/table_capture.h"

namespace cloakroom {

/// Emits a point-in-time view of a SessionSpace, as part of a KeyspaceCapture. A session that
/// had expired or been revoked by then is emitted as its tombstones and its history record.
/// Rotated tokens are emitted with their session, so call Table::WillChange for the session
/// before changing its shape or one of its rotated tokens. FLUSHALL keeps the old tables and
/// namespaces until the capture has finished with them.
class SessionCapture {
 public:
  /// Begins a capture of the state as of `time`. Emits the namespaces immediately: O(namespaces).
  SessionCapture(SessionSpace& space, TimeMs time, CaptureSink& sink);
  ~SessionCapture();
  SessionCapture(const SessionCapture&) = delete;
  SessionCapture& operator=(const SessionCapture&) = delete;

  /// Emits about `budget` entries. See TableCapture::Step.
  bool Step(size_t& budget);
  [[nodiscard]] size_t expected() const { return expected_; }

  [[nodiscard]] size_t memory_bytes() const {
    return (sessions_ == nullptr ? 0 : sessions_->memory_bytes()) +
           (users_ == nullptr ? 0 : users_->memory_bytes());
  }

 private:
  struct SessionSink final : TableCapture::Sink {
    explicit SessionSink(SessionCapture& capture) : owner(capture) {}
    void Take(const Entry& entry) override { owner.TakeEntry(entry); }
    SessionCapture& owner;
  };
  struct UserSink final : TableCapture::Sink {
    explicit UserSink(SessionCapture& capture) : owner(capture) {}
    void Take(const Entry& entry) override { owner.TakeUser(entry); }
    SessionCapture& owner;
  };

  void TakeEntry(const Entry& entry);
  void TakeUser(const Entry& entry);

  const SessionSpace& space_;
  const TimeMs time_;
  const uint64_t serial_;
  CaptureSink& sink_;
  const Table* table_;  // the space's, or one that was flushed since
  size_t expected_;
  SessionHistory* history_;  // as table_; nullptr once it is done
  const HistoryCuts cuts_;
  std::vector<Retention> retentions_;  // by namespace, as of the start
  SessionSink session_sink_;
  UserSink user_sink_;
  std::unique_ptr<TableCapture> sessions_;  // nullptr once it is done
  std::unique_ptr<TableCapture> users_;
};

}  // namespace cloakroom
