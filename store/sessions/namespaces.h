#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <set>
#include "store/base/function_ref.h"
#include "store/base/hash.h"
#include "store/base/time.h"
#include "store/op/session_history_op.h"
#include "store/op/session_policy.h"
#include "store/sessions/deadline_counts.h"
#include "store/sessions/value/field_names.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_shape.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// A name that no namespace has, because it is too long. A token that is confined to it is unknown.
inline constexpr std::array<char, 256> kNoNamespaceBytes{};
inline constexpr std::string_view kNoNamespace(kNoNamespaceBytes.data(), kNoNamespaceBytes.size());

/// What happened to sessions since the process started. Counters are not state: they are never
/// logged, and are not in digests.
struct SessionCounters {
  uint64_t created = 0;
  uint64_t destroyed = 0;
  uint64_t expired = 0;
  uint64_t evicted = 0;
  uint64_t revoked = 0;
  uint64_t reuse = 0;
  uint64_t refused = 0;  // commands, by the quota
  uint64_t logins = 0;   // sessions that have got a user, at their creation or later
  uint64_t logouts = 0;  // sessions of users, by DESTROY and SET ... LOGOUT

  SessionCounters& operator+=(const SessionCounters& other);
};

/// Ends many sessions at once. A revocation covers the sessions that have a lower serial, except
/// those that it spares. So the set of covered sessions never grows. A revocation is kept while
/// sessions that it covers are still in memory.
struct Revocation {
  uint64_t serial = 0;
  TimeMs time = 0;
  TimeMs tombstone_until = 0;
  EndCause cause = EndCause::kRevoked;
  std::string by{};                // the account, for the history
  std::vector<uint64_t> spared{};  // serials, ascending
};

/// What a process has found out about a namespace for its quota. None of it is state.
struct QuotaNotes {
  bool has_ordered_visitors = false;  // the VisitorOrder has or had sessions of the namespace
  // How many more evicted visitors leave a tombstone until `tombstones_until`.
  uint64_t tombstones_left = 0;
  TimeMs tombstones_until = 0;
  // The tombstones that this process has made while the namespace had a quota.
  TombstoneCount of_visitors;
  TombstoneCount of_users;
  [[nodiscard]] TombstoneCount& TombstonesOf(bool anonymous) {
    return anonymous ? of_visitors : of_users;
  }
};

/// One application: its policy, its field names and the counts of its sessions. The shapes of its
/// sessions are stored with those of all namespaces.
struct Namespace {
  std::string name;
  uint32_t id = 0;
  std::optional<SessionPolicy> policy;  // without a value, the policy of kDefaultNamespace holds
  std::unique_ptr<FieldNames> names;

  // Sessions in memory that no revocation covers. They include dead ones that are not freed yet.
  SessionCounts counts;
  mutable SessionCounters counters;
  uint64_t strays = 0;  // sessions in memory that have a user, and are not in that user's slot

  // Oldest first. The user revocations are those of users who had many sessions.
  std::vector<Revocation> revocations;
  std::map<std::string, std::vector<Revocation>, std::less<>> user_revocations;

  /// The tombstone times of earlier policies, oldest first. Each held until `until`. A session that
  /// expired by then is remembered for the time that the policy said at its end, not later.
  struct PastTombstone {
    TimeMs until = 0;
    TimeMs tombstone_ms = 0;
  };
  std::vector<PastTombstone> past_tombstones;

  mutable QuotaNotes quota_notes;

  /// The first revocation that covers a session of `user` with this serial, or nullptr.
  [[nodiscard]] const Revocation* Covering(std::string_view user, uint64_t serial) const;
  /// The id of the namespace whose policy holds in this one.
  [[nodiscard]] uint32_t policy_id() const { return policy ? id : 0; }
};

/// The namespaces by name and by id. The first session or policy makes a namespace. It stays,
/// because it has the counters that SESSION.STATS shows. FLUSHALL frees those without a policy.
class Namespaces {
 public:
  /// `seed` keys the hashes of the names.
  explicit Namespaces(uint64_t seed);

  Namespace& Make(std::string_view name);
  [[nodiscard]] const Namespace* Find(std::string_view name) const;
  [[nodiscard]] Namespace& At(uint32_t id) { return *by_id_[id]; }
  [[nodiscard]] const Namespace& At(uint32_t id) const { return *by_id_[id]; }
  [[nodiscard]] SessionShapes& shapes() { return shapes_; }
  [[nodiscard]] const SessionShapes& shapes() const { return shapes_; }

  /// The policy that holds in `ns`. nullptr: the namespace does not exist yet.
  [[nodiscard]] const SessionPolicy& PolicyOf(const Namespace* ns) const;
  void SetPolicy(std::string_view name, const SessionPolicy& policy, TimeMs time);
  /// Sets the policy of a namespace that is being loaded, and so has no earlier policy.
  void LoadPolicy(Namespace& ns, const SessionPolicy& policy);
  /// Whether any policy has ever set `ack`.
  [[nodiscard]] bool has_acks() const { return has_acks_; }
  /// The policy that waits for the most replicas.
  [[nodiscard]] const SessionPolicy& MostReplicas() const;

  /// Counts a session that comes into memory (+1) or leaves it (-1), if it is a stray.
  void CountStray(const SessionView& session, int change);
  /// The names of the namespaces that have strays.
  [[nodiscard]] const std::set<std::string>& with_strays() const { return with_strays_; }

  /// How long a session of `ns` that expires at `deadline` stays a tombstone.
  [[nodiscard]] TimeMs TombstoneAt(const Namespace& ns, TimeMs deadline) const;
  /// Forgets the tombstone times that no session needs any more. Call it when everything that
  /// expired by `now` is freed.
  void ForgetPastTombstones(TimeMs now);

  /// Removes all namespaces but keeps the policies, because all sessions were flushed. Returns the
  /// old namespaces, with which the flushed sessions are read until they are freed.
  [[nodiscard]] std::unique_ptr<Namespaces> Flush();

  void ForEach(FunctionRef<void(Namespace&)> visit);
  void ForEach(FunctionRef<void(const Namespace&)> visit) const;
  /// Visits namespaces in the order of their names, while `visit` returns true.
  void ForEachByName(FunctionRef<bool(const Namespace&)> visit) const;
  [[nodiscard]] size_t size() const { return ids_.size(); }
  /// Counters of namespaces that FLUSHALL freed.
  [[nodiscard]] const SessionCounters& freed_counters() const { return freed_counters_; }
  /// About how much memory names and dictionaries take.
  [[nodiscard]] size_t bytes() const;

 private:
  const uint64_t seed_;
  // The keys are views of the names in by_id_.
  std::unordered_map<std::string_view, uint32_t, KeyedHash> ids_;
  std::map<std::string_view, uint32_t> by_name_;   // as ids_, in order
  std::vector<std::unique_ptr<Namespace>> by_id_;  // nullptr: free
  std::vector<uint32_t> free_;
  SessionShapes shapes_;
  std::set<std::string> with_strays_;
  SessionCounters freed_counters_;
  bool has_past_tombstones_ = false;
  bool has_acks_ = false;
};

}  // namespace cloakroom
