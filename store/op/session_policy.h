#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/time.h"

namespace cloakroom {

inline constexpr TimeMs kSecondMs = 1000;
inline constexpr TimeMs kMinuteMs = 60 * kSecondMs;
inline constexpr TimeMs kHourMs = 60 * kMinuteMs;
inline constexpr TimeMs kDayMs = 24 * kHourMs;

/// The namespace whose policy applies to namespaces without their own.
inline constexpr std::string_view kDefaultNamespace = "default";

enum class OnLimit : uint8_t { kEvict = 0, kReject = 1 };
enum class OnReuse : uint8_t { kCount = 0, kRevoke = 1 };
/// The durability that CREATE, ANON, PUT, ROTATE, DESTROY, REVOKE and REVOKEALL wait for before
/// replying. kServer follows `appendfsync`, and kReplicas also waits for replicas.
enum class PolicyAck : uint8_t { kServer = 0, kMemory = 1, kOs = 2, kDisk = 3, kReplicas = 4 };
inline constexpr uint32_t kAckReplicasMax = 100;
/// kEnforce makes the policy's own timeouts the limits.
enum class PolicyPreset : uint8_t { kNone = 0, kAal1 = 1, kAal2 = 2, kAal3 = 3, kEnforce = 4 };

/// Limits on all sessions of a namespace combined. 0: no limit.
struct SessionQuota {
  uint64_t sessions = 0;
  uint64_t bytes = 0;

  [[nodiscard]] bool any() const { return (sessions | bytes) != 0; }
  friend bool operator==(const SessionQuota&, const SessionQuota&) = default;
};
inline constexpr uint64_t kQuotaSessionsMax = 1'000'000'000'000;
inline constexpr uint64_t kQuotaBytesMax = uint64_t{1} << 48;

inline constexpr uint32_t kHistoryMaxDefault = 20;
inline constexpr uint32_t kHistoryMaxLimit = 1000;

/// The session settings of a namespace. Enum values are logged: never reuse one. The defaults apply
/// to `default` in a log that does not set a policy, so they must never change.
struct SessionPolicy {
  TimeMs idle_ms = 30 * kMinuteMs;
  TimeMs abs_ms = 30 * kDayMs;
  TimeMs anon_idle_ms = 10 * kMinuteMs;
  TimeMs anon_abs_ms = kDayMs;
  uint32_t max = 0;  // live sessions per user; 0: no limit
  OnLimit on_limit = OnLimit::kEvict;
  TimeMs grace_ms = 0;
  TimeMs quantum_ms = kMinuteMs;
  TimeMs tombstone_ms = kMinuteMs;
  uint32_t max_bytes = 64 * 1024;  // fields plus meta, per session
  OnReuse on_reuse = OnReuse::kCount;
  bool strict_login = false;
  PolicyAck ack = PolicyAck::kServer;
  uint32_t ack_replicas = 0;          // with kReplicas, 1 to kAckReplicasMax; else 0
  TimeMs ack_timeout_ms = kSecondMs;  // for replicas; 0: no limit
  PolicyPreset preset = PolicyPreset::kNone;
  SessionQuota quota{};
  TimeMs history_ms = 0;                      // how long ended sessions of users are remembered
  uint32_t history_max = kHistoryMaxDefault;  // history records per user
  TimeMs anon_unread_ms = 0;     // ends a new anonymous session unless it is read; 0: off
  bool repeat_rotation = false;  // see store/operations/sessions/repeated_rotation.h
  // Whether an operator has chosen these timeouts, and so is warned of logins that exceed them.
  bool is_idle_chosen = false;
  bool is_abs_chosen = false;

  friend bool operator==(const SessionPolicy&, const SessionPolicy&) = default;
};

/// The policy of `default` in a new store, set by the first log record.
[[nodiscard]] inline SessionPolicy NewDefaultPolicy() {
  SessionPolicy policy;
  policy.idle_ms = kDayMs;
  policy.anon_idle_ms = kDayMs;
  policy.anon_abs_ms = policy.abs_ms;
  policy.max_bytes = 1024 * 1024;
  policy.history_ms = 7 * kDayMs;
  return policy;
}

}  // namespace cloakroom
