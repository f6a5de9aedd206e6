#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "store/base/function_ref.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/sessions/user_index.h"
#include "store/table/slab_heap.h"

namespace cloakroom {

/// The sessions of a user who has many, by handle and by last use. Every call is O(log n). B-trees
/// are used because a million sessions are scattered over memory. So a call reads a few places, and
/// not forty.
class ManySessions {
 public:
  /// `made_at` is the newest serial at this moment. A later revocation of the namespace covers all
  /// sessions in here. Whoever adds a session after such a revocation must set this object aside
  /// and make a new one. `heap` stores the nodes, and must outlive this object.
  ManySessions(SlabHeap& heap, uint64_t made_at);
  ~ManySessions();
  ManySessions(const ManySessions&) = delete;
  ManySessions& operator=(const ManySessions&) = delete;
  [[nodiscard]] uint64_t made_at() const { return made_at_; }

  /// Adds a session. False: there is one with the same handle or order.
  [[nodiscard]] bool Add(const UserSession& session);
  [[nodiscard]] bool Remove(const SessionHandle& handle);
  /// Records that a session was last used at `seen`.
  void SetSeen(const SessionHandle& handle, TimeMs seen);
  [[nodiscard]] const SessionKey* Find(const SessionHandle& handle) const;
  /// Takes out any session in O(1), for sessions that were set aside.
  ///   precondition  not empty; after the first call, only this and size() are called
  SessionKey TakeAny();
  [[nodiscard]] size_t size() const;
  /// The bytes that the sessions count for. Who adds, removes or changes one must call AddBytes.
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  void AddBytes(uint64_t added, uint64_t removed) { bytes_ += added - removed; }

  /// Visit sessions while `visit` returns true: from the last seen on, or from the least recently
  /// seen on. `after` is where NewestFirst continues: it skips that session and those before it in
  /// its order.
  void NewestFirst(const SeenSerial* after, FunctionRef<bool(const UserSession&)> visit) const;
  void OldestFirst(FunctionRef<bool(const UserSession&)> visit) const;

  /// About how many bytes one session takes in the two trees.
  static constexpr size_t kBytesEach = 112;

 private:
  struct Trees;

  uint64_t made_at_;
  uint64_t bytes_ = 0;
  std::unique_ptr<Trees> trees_;
};

}  // namespace cloakroom
