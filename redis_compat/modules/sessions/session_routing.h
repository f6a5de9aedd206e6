#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/command/routing.h"
#include "redis_compat/modules/sessions/session_options.h"
#include "redis_compat/routing/merge.h"
#include "redis_compat/routing/slot_rule.h"
#include "redis_compat/routing/split.h"
#include "store/base/hash.h"
#include "store/operations/sessions/device.h"

namespace cloakroom {

// The Routing of each session command. Routing's fields document the contracts of these functions.
// A user's sessions are in the user's slot, unless the namespace is *scattered* across shards.

[[nodiscard]] bool SessionsAreScattered(const Topology& topology, Args args);
/// Also true if only ended sessions may be outside their users' slots.
[[nodiscard]] bool HistoryIsScattered(const Topology& topology, Args args);
/// Whether a shard answered a part that was resent. On a new channel, a primary cannot distinguish
/// part of a fan-out from a client's command, so it may have answered for all shards.
[[nodiscard]] bool AnyPartWasResent(const ShardReplies& replies);

[[nodiscard]] std::vector<std::string> ListArgsFor(uint32_t shard, Args args);
[[nodiscard]] std::string MergeListed(const ShardReplies& replies);
inline constexpr Routing kListRouting{.is_scattered = SessionsAreScattered,
                                      .args_for = ListArgsFor,
                                      .merge = MergeListed,
                                      .on_transit = Routing::OnTransit::kUntilTimeout,
                                      .needs_repeat = AnyPartWasResent};

/// The slot of the option CURSOR, or that of the option USER.
template <typename Options>
[[nodiscard]] std::optional<uint32_t> LocateCursorOption(Args args) {
  if (const auto parsed = Options::Parse(args)) {
    const opt::Values<opt::User, opt::Cursor> options = *parsed;
    return options.user ? SlotOf(*options.user) : SlotOfCursor(CursorOf(options));
  }
  // The console tests its rights with an invalid later page, which must not be audited as a first.
  for (size_t i = 2; i + 1 < args.size(); ++i)
    if (args.Is(i, "CURSOR")) return SlotOfCursor(args[i + 1]);
  return 0;
}
[[nodiscard]] bool ScanIsScattered(const Topology& topology, Args args);
[[nodiscard]] bool ScansAllShards(Args args);
[[nodiscard]] std::string MergeScanned(const ShardReplies& replies);
inline constexpr Routing kSessionScanRouting{.scope = Routing::Scope::kCursor,
                                             .locate = LocateCursorOption<opt::SessionScan>,
                                             .is_scattered = ScanIsScattered,
                                             .is_never_redirected = ScansAllShards,
                                             .merge = MergeScanned,
                                             .on_transit = Routing::OnTransit::kUntilTimeout,
                                             .needs_repeat = AnyPartWasResent};

[[nodiscard]] std::string MergeRevokedMatches(const ShardReplies& replies);
inline constexpr Routing kRevokeMatchRouting{.scope = Routing::Scope::kCursor,
                                             .locate = LocateCursorOption<opt::SessionRevokeMatch>,
                                             .is_scattered = ScanIsScattered,
                                             .is_never_redirected = Always,
                                             .merge = MergeRevokedMatches,
                                             .on_transit = Routing::OnTransit::kUntilTimeout,
                                             .needs_repeat = AnyPartWasResent,
                                             .sums_attempts = true};
inline constexpr Routing kBlockedRouting{.scope = Routing::Scope::kCursor,
                                         .locate = LocateCursorOption<opt::SessionBlocked>,
                                         .is_never_redirected = Always};

[[nodiscard]] bool HasPartialOption(Args args);
[[nodiscard]] std::optional<std::string> MergePartialMarks(const ShardReplies& replies);
[[nodiscard]] bool AllSessionsFound(const ShardReplies& replies);
inline constexpr Routing kCheckRouting{.is_scattered = SessionsAreScattered,
                                       .split = SplitCountedKeys,
                                       .allows_partial = HasPartialOption,
                                       .is_never_redirected = Always,
                                       .merge = MergeByKeys,
                                       .merge_failed = MergePartialMarks,
                                       .on_transit = Routing::OnTransit::kUntilTimeout,
                                       .is_complete = AllSessionsFound};

[[nodiscard]] bool AnyShardHasSession(const ShardReplies& replies);
[[nodiscard]] std::string MergeOfHolder(const ShardReplies& replies);
[[nodiscard]] std::optional<std::string> ReplyOfHolder(const ShardReplies& replies);
inline constexpr Routing kReadRouting{.is_scattered = SessionsAreScattered,
                                      .merge = MergeOfHolder,
                                      .merge_failed = ReplyOfHolder,
                                      .on_transit = Routing::OnTransit::kUntilTimeout,
                                      .is_complete = AnyShardHasSession};
/// `routing` for a command whose key is a DeviceId instead of a user.
constexpr Routing ByDeviceId(Routing routing) {
  routing.user_in_key = UserOfDeviceId;
  return routing;
}

[[nodiscard]] std::string MergeUpdated(const ShardReplies& replies);
[[nodiscard]] std::optional<std::string> MergeRefusedUpdate(const ShardReplies& replies);
inline constexpr Routing kUpdateRouting{.is_scattered = SessionsAreScattered,
                                        .merge = MergeUpdated,
                                        .merge_failed = MergeRefusedUpdate,
                                        .on_transit = Routing::OnTransit::kUntilTimeout,
                                        .needs_repeat = AnyPartWasResent,
                                        .sums_attempts = true};

[[nodiscard]] std::string MergeEnded(const ShardReplies& replies);
inline constexpr Routing kEndedRouting{.is_scattered = HistoryIsScattered,
                                       .merge = MergeEnded,
                                       .on_transit = Routing::OnTransit::kUntilTimeout,
                                       .needs_repeat = AnyPartWasResent};

[[nodiscard]] std::string MergePolicies(const ShardReplies& replies);
[[nodiscard]] bool PolicyMayBeChanging(const ShardReplies& replies);
inline constexpr Routing kPolicyRouting{.scope = Routing::Scope::kAllShards,
                                        .merge = MergePolicies,
                                        .needs_repeat = PolicyMayBeChanging};

[[nodiscard]] std::string MergeNamespaces(const ShardReplies& replies);
// A dedicated shard knows the namespaces of its friendships.
inline constexpr Routing kNamespacesRouting{
    .scope = Routing::Scope::kAllShards, .asks_dedicated = true, .merge = MergeNamespaces};

// Statistics are not worth delaying logins for long.
inline constexpr Routing kStatsRouting{.scope = Routing::Scope::kAllShards,
                                       .merge = MergeSums,
                                       .on_transit = Routing::OnTransit::kFewTimes};

inline constexpr Routing kEndingRouting{.is_scattered = SessionsAreScattered,
                                        .on_transit = Routing::OnTransit::kUntilTimeout,
                                        .sums_attempts = true};
inline constexpr Routing kRevokeRouting{.is_scattered = SessionsAreScattered,
                                        .on_transit = Routing::OnTransit::kUntilTimeout,
                                        .sums_attempts = true};
inline constexpr Routing kRevokeAllRouting{.scope = Routing::Scope::kAllShards,
                                           .on_transit = Routing::OnTransit::kUntilTimeout,
                                           .sums_attempts = true};

inline constexpr Routing kRotateRouting{
    .lost_job_error = "UNCERTAIN The primary was lost: the login may or may not have succeeded"};
inline constexpr Routing kDestroyRouting{.split = SplitBySlot,
                                         .lost_job_error = kRotateRouting.lost_job_error};

}  // namespace cloakroom
