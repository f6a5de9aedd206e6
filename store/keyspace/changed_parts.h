#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>

#include "store/base/hash.h"
#include "store/base/slot_set.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/value_mirror.h"
#include "store/sessions/change_observer.h"

namespace cloakroom {

/// Identifies a part of the state. Sending a part always sends its current value.
struct StatePart {
  enum class Kind : uint8_t {
    kKey,       // a whole key, or its deletion
    kElement,   // an element of a large collection
    kBytes,     // bytes of a large string
    kDeadline,  // the deadline of a large value
    kMirrored,  // the changes that a ValueMirror has recorded
    kSession,   // `key` is a SessionKey
    kRevoked,   // when the sessions of the user `key` in the namespace `element` were revoked
    kPolicy,    // the policy and the binding of the namespace `key`
    kHistory,   // the history of the user `key` in the namespace `element`, or a loss
  };
  Kind kind = Kind::kKey;
  uint32_t db = 0;
  std::string_view key{};
  std::string_view element{};
  uint64_t offset = 0;
  uint64_t size_bytes = 0;

  [[nodiscard]] std::string Name() const;
  /// Parses a name that Name() returned. The result points into `name`.
  [[nodiscard]] static StatePart Of(std::string_view name);
};

/// Whether a value is large enough to be sent in parts, so that only changed parts are resent.
[[nodiscard]] bool IsSentInParts(const Entry& entry);

/// Lists the parts of a keyspace that have changed since they were copied, each part at most
/// once. Observes the keyspace for the lifetime of this object.
class ChangedParts final : public ChangeObserver {
 public:
  /// `bytes_max` limits the memory for names. Above it the list is dropped: see overrun().
  ///   slots  only changes in these slots are listed. Revocations and policies are listed as well.
  ///          nullptr: all changes of keys and sessions, but none of rows
  ChangedParts(Keyspace& keys, uint64_t hash_seed, size_t bytes_max,
               const SlotSet* slots = nullptr);
  ~ChangedParts() override;
  ChangedParts(const ChangedParts&) = delete;
  ChangedParts& operator=(const ChangedParts&) = delete;

  void Add(const StatePart& part) {
    if (Concerns(part)) Add(part.Name());
  }
  void Add(std::string name);
  /// Removes an arbitrary part, without starving any. Returns false if the list is empty.
  [[nodiscard]] bool Take(std::string& name);
  [[nodiscard]] size_t size() const { return recorded_.size() + taken_.size(); }
  /// The approximate memory of the names.
  [[nodiscard]] size_t bytes() const { return bytes_; }

  /// Starts a new ValueMirror for the large value `name`, if its type needs one. The mirror lasts
  /// until that key is listed again.
  void BeginMirror(const std::string& name, ValueType type);
  /// Returns nullptr if the key is listed to be sent whole, or needs no mirror.
  [[nodiscard]] ValueMirror* FindMirror(const std::string& name);

  /// Databases that were flushed or swapped. They must be flushed in the copy first.
  std::set<uint32_t> flushed;
  /// Databases that were swapped. All their keys must be sent after the flush.
  std::set<uint32_t> replaced;
  /// Whether there is anything to send.
  [[nodiscard]] bool any() const { return size() > 0 || !flushed.empty() || !replaced.empty(); }

  /// Whether changes were dropped. The caller must then call Clear and restart the copy.
  [[nodiscard]] bool overrun() const { return overrun_; }
  void Clear();

  void WillApply(const Op& op) override;
  void SessionEnded(const SessionKey& key) override;
  void TokenChanged(const SessionKey& key) override;

 private:
  using Names = std::unordered_set<std::string, KeyedHash, std::equal_to<>>;

  [[nodiscard]] bool Concerns(const StatePart& part) const;
  void RecordSession(const Op& op);
  void RecordValue(const Op& op);
  void RecordFlushed(uint32_t db);

  Keyspace& keys_;
  const size_t bytes_max_;
  const SlotSet* const slots_;
  size_t bytes_ = 0;
  bool overrun_ = false;
  Names recorded_;
  Names taken_;  // Take removes from here; when it is empty, the two sets are swapped
  std::map<std::string, std::unique_ptr<ValueMirror>> mirrors_;  // by the names of their keys
};

}  // namespace cloakroom
