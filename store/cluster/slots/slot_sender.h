#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/cluster/slots/state_ops.h"
#include "store/keyspace/changed_parts.h"
#include "store/keyspace/keyspace.h"
#include "store/op/write_batch.h"

namespace cloakroom {

/// Says everything that some slots hold, and then what changes there.
class SlotSender {
 public:
  /// `slots` must outlive this object.
  SlotSender(Keyspace& keys, const SlotSet& slots, uint64_t hash_seed, bool with_policies);

  /// Adds about `bytes` to `out`, or less if that would take long or there is no more to say.
  void Fill(TimeMs now, size_t bytes, WriteBatch& out);
  /// How many changes are not said yet.
  [[nodiscard]] size_t waiting() const { return changes_.size() + large_.size() + undated_.size(); }
  /// Whether all entries have been said once.
  [[nodiscard]] bool walked() const { return walked_; }
  /// Whether there is nothing to say at this moment. Sessions that a mark has ended are told of
  /// while their memory is freed.
  [[nodiscard]] bool IsLevel() const {
    return walked() && waiting() == 0 && !keys_.sessions().IsFreeingRevoked();
  }
  /// Whether all must be said again, because a database was flushed or too much has changed.
  [[nodiscard]] bool is_void() const {
    return changes_.overrun() || !changes_.flushed.empty() || !changes_.replaced.empty();
  }
  /// Called when nothing changes any more. From then on it also says what it has held back: the
  /// deadlines of large values.
  void Finish() { SetFinishing(true); }
  /// Called after Finish if clients go on using the slots. It takes those deadlines back.
  void Resume() { SetFinishing(false); }
  /// How many entries were said, and how many there were at first.
  [[nodiscard]] uint64_t said() const { return said_; }
  [[nodiscard]] uint64_t total() const { return total_; }

 private:
  void SetFinishing(bool finishing);
  [[nodiscard]] bool SayNext(TimeMs now, WriteBatch& out);
  void Say(std::string name, TimeMs now, WriteBatch& out);
  void Walk(TimeMs now, WriteBatch& out);

  Keyspace& keys_;
  const SlotSet& slots_;
  ChangedParts changes_;
  StateOps ops_;
  std::map<std::string, StateOps::Progress> large_;  // values that are being said in pieces
  std::set<std::string> large_names_;                // all that were
  std::set<std::string> undated_;                    // those whose deadlines are to be said
  bool finishing_ = false;

  // The walk: the databases, then the sessions, then the revocations.
  std::vector<uint32_t> databases_;
  std::vector<std::string> found_keys_;  // the names of parts that are not said yet
  std::vector<SessionKey> found_sessions_;
  bool walked_ = false;
  size_t stage_ = 0;
  uint64_t cursor_ = 0;
  uint64_t said_ = 0;
  uint64_t total_ = 0;
};

}  // namespace cloakroom
