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
#include "store/op/database_binding.h"
#include "store/op/session_history_op.h"
#include "store/op/session_policy.h"
#include "store/sessions/deadline_counts.h"
#include "store/sessions/value/field_names.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_shape.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// A name too long for any namespace. A lookup that is confined to it finds no token.
inline constexpr std::array<char, 256> kNoNamespaceBytes{};
inline constexpr std::string_view kNoNamespace(kNoNamespaceBytes.data(), kNoNamespaceBytes.size());

/// Session events since the process started. Counters are local: they are not logged or digested.
struct SessionCounters {
  uint64_t created = 0;
  uint64_t destroyed = 0;
  uint64_t expired = 0;
  uint64_t evicted = 0;
  uint64_t revoked = 0;
  uint64_t reuse = 0;
  uint64_t refused = 0;  // commands rejected by the quota
  uint64_t logins = 0;   // sessions that were given a user, at creation or later
  uint64_t logouts = 0;  // user sessions ended by DESTROY or SET ... LOGOUT

  SessionCounters& operator+=(const SessionCounters& other);
};

/// Ends many sessions at once. A revocation covers all sessions with a lower serial except the
/// spared ones, so the covered set never grows. It is kept until all covered sessions are freed.
struct Revocation {
  uint64_t serial = 0;
  TimeMs time = 0;
  TimeMs tombstone_until = 0;
  EndCause cause = EndCause::kRevoked;
  std::string by{};                // an encoded Revoker, for the history
  std::vector<uint64_t> spared{};  // serials, ascending
};

/// Per-process bookkeeping for a namespace's quota. It is not replicated or persisted.
struct QuotaState {
  bool has_anonymous_order = false;  // the AnonymousOrder has or had sessions of the namespace
  // How many more evictions of anonymous sessions may leave a tombstone before `tombstones_until`.
  uint64_t tombstones_left = 0;
  TimeMs tombstones_until = 0;
  // The tombstones that this process has created while the namespace had a quota.
  TombstoneCount of_anonymous;
  TombstoneCount of_users;
  [[nodiscard]] TombstoneCount& TombstonesOf(bool anonymous) {
    return anonymous ? of_anonymous : of_users;
  }
};

/// What this process has seen of a namespace that may deserve a warning.
struct NamespaceFindings {
  // The first two databases from which an unbound namespace was used.
  std::optional<uint32_t> first_db;
  std::optional<uint32_t> second_db;
  // Whether a login has exceeded a chosen timeout of the policy.
  bool has_longer_idle = false;
  bool has_longer_abs = false;
};

/// One application: its policy, its field names and the counts of its sessions. The shapes of its
/// sessions are stored with those of all namespaces.
struct Namespace {
  std::string name;
  uint32_t id = 0;
  std::optional<SessionPolicy> policy;  // nullopt: the policy of kDefaultNamespace applies
  DatabaseBinding binding = DatabaseBinding::kUnrecorded;  // see BindingOf
  std::unique_ptr<FieldNames> names;

  // Sessions in memory that no revocation covers, including expired ones.
  SessionCounts counts;
  mutable SessionCounters counters;
  uint64_t scattered = 0;  // scattered sessions: those in memory outside their user's slot

  // Oldest first. `user_revocations` has only users who had many sessions.
  std::vector<Revocation> revocations;
  std::map<std::string, std::vector<Revocation>, std::less<>> user_revocations;

  /// The tombstone lifetime of an earlier policy that applied until `until`, listed oldest
  /// first. An expired session gets the lifetime that was in force when it expired.
  struct PastTombstone {
    TimeMs until = 0;
    TimeMs tombstone_ms = 0;
  };
  std::vector<PastTombstone> past_tombstones;

  mutable QuotaState quota_state;
  mutable NamespaceFindings findings;

  /// The first revocation that covers a session of `user` with this serial, or nullptr.
  [[nodiscard]] const Revocation* Covering(std::string_view user, uint64_t serial) const;
  /// The id of the namespace whose policy applies to this one.
  [[nodiscard]] uint32_t policy_id() const { return policy ? id : 0; }
};

/// The namespaces by name and id. A namespace is created with its first session or policy, and
/// is kept for the counters of SESSION.STATS. FLUSHALL frees those without a policy or binding.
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

  /// The policy in force in `ns`. Pass nullptr for a namespace that does not exist yet.
  [[nodiscard]] const SessionPolicy& PolicyOf(const Namespace* ns) const;
  void SetPolicy(std::string_view name, const SessionPolicy& policy, TimeMs time);
  /// Sets the policy of a namespace that is being loaded, and so has no earlier policy.
  void LoadPolicy(Namespace& ns, const SessionPolicy& policy);
  /// Whether any policy has ever set `ack`.
  [[nodiscard]] bool has_acks() const { return has_acks_; }
  /// The policy that waits for the most replicas.
  [[nodiscard]] const SessionPolicy& MostReplicas() const;

  /// Whether the bindings of all older namespaces are recorded, so that any other one is new. The
  /// record of `default` shows that. A state without it can be read by 0.7.0.
  [[nodiscard]] bool records_bindings() const {
    return by_id_[0]->binding != DatabaseBinding::kUnrecorded;
  }
  void SetBinding(Namespace& ns, DatabaseBinding binding);
  /// Whether `db` is the only database that any binding has named, and none is unbound or lifted.
  [[nodiscard]] bool AreAllBoundTo(uint32_t db) const { return common_binding_ == BoundTo(db); }

  /// Records that a client in `db` has used the unbound namespace `ns`.
  void RecordDatabase(const Namespace& ns, uint32_t db) const;
  /// Records the timeouts of a user's session, if they exceed a chosen one of the policy.
  void RecordTimeouts(const Namespace& ns, TimeMs idle_ms, TimeMs abs_ms) const;
  /// The ids of the namespaces whose findings may deserve a warning.
  [[nodiscard]] const std::set<uint32_t>& with_findings() const { return with_findings_; }
  void ForgetFindings() const;

  /// Counts an added (+1) or freed (-1) session if it is scattered (outside its user's slot).
  void CountScattered(const SessionView& session, int change);
  /// The names of the namespaces that have scattered sessions.
  [[nodiscard]] const std::set<std::string>& with_scattered() const { return with_scattered_; }

  /// How long a session of `ns` that expires at `deadline` stays a tombstone.
  [[nodiscard]] TimeMs TombstoneAt(const Namespace& ns, TimeMs deadline) const;
  /// Drops past tombstone lifetimes that are no longer needed. Call it once all sessions that
  /// expired by `now` are freed.
  void ForgetPastTombstones(TimeMs now);

  /// Resets the namespaces for FLUSHALL, keeping policies and bindings. Returns the old namespaces,
  /// which are needed to read the flushed sessions until those are freed.
  [[nodiscard]] std::unique_ptr<Namespaces> Flush();

  void ForEach(FunctionRef<void(Namespace&)> visit);
  void ForEach(FunctionRef<void(const Namespace&)> visit) const;
  /// Visits namespaces in the order of their names, while `visit` returns true.
  void ForEachByName(FunctionRef<bool(const Namespace&)> visit) const;
  [[nodiscard]] size_t size() const { return ids_.size(); }
  /// Counters of namespaces that FLUSHALL freed.
  [[nodiscard]] const SessionCounters& freed_counters() const { return freed_counters_; }
  /// Approximate memory of the names and dictionaries.
  [[nodiscard]] size_t bytes() const;

 private:
  const uint64_t seed_;
  // The keys are views of the names in by_id_.
  std::unordered_map<std::string_view, uint32_t, KeyedHash> ids_;
  std::map<std::string_view, uint32_t> by_name_;   // as ids_, in order
  std::vector<std::unique_ptr<Namespace>> by_id_;  // nullptr: free
  std::vector<uint32_t> free_;
  SessionShapes shapes_;
  std::set<std::string> with_scattered_;
  mutable std::set<uint32_t> with_findings_;
  DatabaseBinding common_binding_ = DatabaseBinding::kPending;  // kLifted: there are several
  SessionCounters freed_counters_;
  bool has_past_tombstones_ = false;
  bool has_acks_ = false;
};

}  // namespace cloakroom
