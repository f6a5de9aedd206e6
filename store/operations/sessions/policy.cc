#include "store/operations/sessions/policy.h"

#include <algorithm>
#include <array>
#include <limits>
#include <span>

#include "store/base/check.h"
#include "store/base/number.h"
#include "store/base/text/memory_size.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {
namespace {

constexpr int64_t kSpanSecondsMax = kSpanMsMax / kSecondMs;
constexpr int64_t kTombstoneSecondsMax = 30 * kDayMs / kSecondMs;
constexpr int64_t kMaxBytesMax = int64_t{64} << 20;

/// A numeric policy setting, with its valid range and accessors that use its display unit.
struct NumberItem {
  enum class Kind : uint8_t { kCount, kBytes, kSeconds, kMilliseconds };
  std::string_view name;
  Kind kind;
  int64_t (*get)(const SessionPolicy&);
  void (*set)(SessionPolicy&, int64_t);
  int64_t min;
  int64_t max;
};

using Kind = NumberItem::Kind;

template <auto kField, Kind kKind>
constexpr NumberItem Number(std::string_view name, int64_t min, int64_t max) {
  constexpr int64_t kUnit = kKind == Kind::kSeconds ? kSecondMs : 1;
  return {name,
          kKind,
          [](const SessionPolicy& policy) { return static_cast<int64_t>(policy.*kField) / kUnit; },
          [](SessionPolicy& policy, int64_t value) {
            policy.*kField =
                static_cast<std::remove_reference_t<decltype(policy.*kField)>>(value * kUnit);
          },
          min,
          max};
}

template <auto kField>
constexpr NumberItem OfQuota(std::string_view name, Kind kind, int64_t max) {
  return {name,
          kind,
          [](const SessionPolicy& policy) { return static_cast<int64_t>(policy.quota.*kField); },
          [](SessionPolicy& policy, int64_t value) {
            policy.quota.*kField = static_cast<uint64_t>(value);
          },
          0,
          max};
}

constexpr std::array kNumbers = {
    Number<&SessionPolicy::idle_ms, Kind::kSeconds>("idle", 1, kSpanSecondsMax),
    Number<&SessionPolicy::abs_ms, Kind::kSeconds>("abs", 1, kSpanSecondsMax),
    Number<&SessionPolicy::anon_idle_ms, Kind::kSeconds>("anon-idle", 1, kSpanSecondsMax),
    Number<&SessionPolicy::anon_abs_ms, Kind::kSeconds>("anon-abs", 1, kSpanSecondsMax),
    Number<&SessionPolicy::max, Kind::kCount>("max", 0, kCapMax),
    Number<&SessionPolicy::grace_ms, Kind::kMilliseconds>("grace-ms", 0, kGraceMsMax),
    Number<&SessionPolicy::quantum_ms, Kind::kMilliseconds>("quantum-ms", 0, kDayMs),
    Number<&SessionPolicy::tombstone_ms, Kind::kSeconds>("tombstone", 0, kTombstoneSecondsMax),
    Number<&SessionPolicy::max_bytes, Kind::kBytes>("max-bytes", 1, kMaxBytesMax),
    Number<&SessionPolicy::ack_timeout_ms, Kind::kMilliseconds>("ack-timeout-ms", 0, kDayMs),
    OfQuota<&SessionQuota::sessions>("max-sessions", Kind::kCount, kQuotaSessionsMax),
    OfQuota<&SessionQuota::bytes>("max-memory", Kind::kBytes, kQuotaBytesMax),
    Number<&SessionPolicy::history_ms, Kind::kSeconds>("history", 0, kSpanSecondsMax),
    Number<&SessionPolicy::history_max, Kind::kCount>("history-max", 1, kHistoryMaxLimit),
    Number<&SessionPolicy::anon_unread_ms, Kind::kSeconds>("anon-unread", 0, kSpanSecondsMax),
};

// Clients may read policy settings by position, so new settings must be added at the end.
constexpr std::array<std::string_view, 21> kOrder = {
    "idle",           "abs",          "anon-idle",  "anon-abs",       "max",
    "on-limit",       "grace-ms",     "quantum-ms", "tombstone",      "max-bytes",
    "on-reuse",       "strict-login", "ack",        "ack-timeout-ms", "preset",
    "max-sessions",   "max-memory",   "history",    "history-max",    "anon-unread",
    "repeat-rotation"};

constexpr std::array<std::string_view, 2> kOnLimit = {"evict", "reject"};
constexpr std::array<std::string_view, 2> kOnReuse = {"count", "revoke"};
constexpr std::array<std::string_view, 2> kNoYes = {"no", "yes"};
constexpr std::array<std::string_view, 5> kPresets = {"none", "aal1", "aal2", "aal3", "enforce"};
constexpr std::array<std::string_view, 4> kAcks = {"server", "memory", "os", "disk"};
constexpr std::string_view kAckReplicas = "replicas";  // "replicas" is followed by a count

std::string Lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c + 0x20);
  return lower;
}

std::string Listed(std::span<const std::string_view> names) {
  std::string all;
  for (const std::string_view text : names) all.append(all.empty() ? "" : ", ").append(text);
  return all;
}

template <size_t kCount>
Result<size_t> Choose(std::string_view name, std::string_view value,
                      const std::array<std::string_view, kCount>& names) {
  const auto it = std::find(names.begin(), names.end(), Lower(value));
  if (it != names.end()) return static_cast<size_t>(it - names.begin());
  return Fail(Code::kInvalid, "{} must be one of: {}", name, Listed(names));
}

struct Lifetimes {
  TimeMs idle_ms;
  TimeMs abs_ms;
};

/// The longest timeouts that the preset allows. The NIST presets have the reauthentication limits
/// of SP 800-63B-4, sections 2.1.3, 2.2.3 and 2.3.3. AAL1 has no inactivity limit, so only the
/// absolute timeout ends its sessions.
Lifetimes LongestOf(const SessionPolicy& policy, bool is_anonymous) {
  switch (policy.preset) {
    case PolicyPreset::kNone:
      break;
    case PolicyPreset::kAal1:
      return {30 * kDayMs, 30 * kDayMs};
    case PolicyPreset::kAal2:
      return {kHourMs, kDayMs};
    case PolicyPreset::kAal3:
      return {15 * kMinuteMs, 12 * kHourMs};
    case PolicyPreset::kEnforce:
      if (is_anonymous) return {policy.anon_idle_ms, policy.anon_abs_ms};
      return {policy.idle_ms, policy.abs_ms};
  }
  return {std::numeric_limits<TimeMs>::max(), std::numeric_limits<TimeMs>::max()};
}

void ApplyPreset(SessionPolicy& policy, PolicyPreset preset) {
  policy.preset = preset;
  if (preset == PolicyPreset::kNone) return;
  const Lifetimes longest = LongestOf(policy, /*is_anonymous=*/false);
  policy.idle_ms = longest.idle_ms;
  policy.abs_ms = longest.abs_ms;
}

void CutLifetimes(SessionPolicy& policy) {
  CutToPreset(policy, /*is_anonymous=*/false, policy.idle_ms, policy.abs_ms);
  CutToPreset(policy, /*is_anonymous=*/true, policy.anon_idle_ms, policy.anon_abs_ms);
}

Result<void> SetAck(SessionPolicy& policy, std::string_view value) {
  const std::string lower = Lower(value);
  const size_t blank = std::min(lower.find(' '), lower.size());
  if (std::string_view(lower).substr(0, blank) == kAckReplicas) {
    int64_t replicas = 0;
    if (!ParseInteger(std::string_view(lower).substr(std::min(blank + 1, lower.size())), replicas))
      return Fail(Code::kInvalid, "ack replicas needs a number: 'replicas 1'");
    if (replicas < 1 || replicas > kAckReplicasMax)
      return Fail(Code::kOutOfRange, "ack replicas {}, must be 1 to {}", replicas, kAckReplicasMax);
    policy.ack = PolicyAck::kReplicas;
    policy.ack_replicas = static_cast<uint32_t>(replicas);
    return {};
  }
  const auto it = std::find(kAcks.begin(), kAcks.end(), lower);
  if (it == kAcks.end())
    return Fail(Code::kInvalid, "ack must be one of: server, memory, os, disk, replicas N");
  policy.ack = static_cast<PolicyAck>(it - kAcks.begin());
  policy.ack_replicas = 0;
  return {};
}

/// Parses a policy value. Sizes and durations accept the same units as configuration options.
Result<int64_t> ReadNumber(const NumberItem& item, std::string_view value) {
  int64_t number = 0;
  if (ParseInteger(value, number) || (item.kind == Kind::kBytes && ParseMemory(value, number)))
    return number;
  if (item.kind == Kind::kBytes)
    return Fail(Code::kInvalid, "{} must be a number of bytes or a size such as 100mb, {} to {}",
                item.name, item.min, item.max);
  if (item.kind != Kind::kCount && ParseDuration(value, number))
    return item.kind == Kind::kSeconds ? number / kSecondMs : number;
  return Fail(Code::kInvalid, "{} is not an integer or out of range, must be {} to {}{}", item.name,
              item.min, item.max,
              item.kind == Kind::kSeconds ? ", or a time such as 90s, 30min, 12h, 14d" : "");
}

std::string ShowAck(const SessionPolicy& policy) {
  if (policy.ack == PolicyAck::kReplicas)
    return std::string(kAckReplicas) + ' ' + std::to_string(policy.ack_replicas);
  return std::string(kAcks[static_cast<size_t>(policy.ack)]);
}

}  // namespace

std::vector<PolicyItem> ListPolicy(const SessionPolicy& stored) {
  SessionPolicy policy = stored;
  CutLifetimes(policy);
  std::vector<PolicyItem> items;
  for (const std::string_view name : kOrder) {
    const auto number = std::find_if(kNumbers.begin(), kNumbers.end(),
                                     [&](const NumberItem& item) { return item.name == name; });
    if (number != kNumbers.end()) items.push_back({name, number->get(policy)});
    const auto add = [&](std::string_view text) { items.push_back({name, std::string(text)}); };
    if (name == "on-limit") add(kOnLimit[static_cast<size_t>(policy.on_limit)]);
    if (name == "on-reuse") add(kOnReuse[static_cast<size_t>(policy.on_reuse)]);
    if (name == "strict-login") add(kNoYes[policy.strict_login ? 1 : 0]);
    if (name == "repeat-rotation") add(kNoYes[policy.repeat_rotation ? 1 : 0]);
    if (name == "ack") add(ShowAck(policy));
    if (name == "preset") add(kPresets[static_cast<size_t>(policy.preset)]);
  }
  DCHECK(items.size() == kOrder.size());  // each name has exactly one value
  return items;
}

Result<void> SetPolicyItem(SessionPolicy& policy, std::string_view name, std::string_view value) {
  const std::string lower = Lower(name);
  for (const NumberItem& item : kNumbers) {
    if (item.name != lower) continue;
    const bool is_default = Lower(value) == "default";
    TRY(const int64_t number, is_default ? item.get(NewDefaultPolicy()) : ReadNumber(item, value));
    if (number < item.min || number > item.max)
      return Fail(Code::kOutOfRange, "{} {}, must be {} to {}", item.name, number, item.min,
                  item.max);
    item.set(policy, number);
    DCHECK(item.get(policy) == number);  // the item's range fits its member
    if (item.name == "idle") policy.is_idle_chosen = !is_default;
    if (item.name == "abs") policy.is_abs_chosen = !is_default;
    CutLifetimes(policy);
    return {};
  }
  if (lower == "on-limit") {
    TRY(const size_t arg_index, Choose(lower, value, kOnLimit));
    policy.on_limit = static_cast<OnLimit>(arg_index);
  } else if (lower == "on-reuse") {
    TRY(const size_t arg_index, Choose(lower, value, kOnReuse));
    policy.on_reuse = static_cast<OnReuse>(arg_index);
  } else if (lower == "strict-login") {
    TRY(const size_t arg_index, Choose(lower, value, kNoYes));
    policy.strict_login = arg_index == 1;
  } else if (lower == "repeat-rotation") {
    TRY(const size_t arg_index, Choose(lower, value, kNoYes));
    policy.repeat_rotation = arg_index == 1;
  } else if (lower == "preset") {
    TRY(const size_t arg_index, Choose(lower, value, kPresets));
    ApplyPreset(policy, static_cast<PolicyPreset>(arg_index));
    CutLifetimes(policy);
  } else if (lower == "ack") {
    return SetAck(policy, value);
  } else {
    return Fail(Code::kInvalid, "no policy '{}', must be one of: {}", name, Listed(kOrder));
  }
  return {};
}

Result<void> SetPolicyItems(SessionPolicy& policy, StringSpan items) {
  for (const bool presets : {true, false})
    for (size_t i = 0; i + 1 < items.size(); i += 2)
      if ((Lower(items[i]) == "preset") == presets)
        TRY_VOID(SetPolicyItem(policy, items[i], items[i + 1]));
  return {};
}

bool CutToPreset(const SessionPolicy& policy, bool is_anonymous, TimeMs& idle_ms, TimeMs& abs_ms) {
  const Lifetimes longest = LongestOf(policy, is_anonymous);
  if (idle_ms <= longest.idle_ms && abs_ms <= longest.abs_ms) return false;
  idle_ms = std::min(idle_ms, longest.idle_ms);
  abs_ms = std::min(abs_ms, longest.abs_ms);
  return true;
}

}  // namespace cloakroom
