// SESSION.SCAN and REVOKEMATCH: commands that page through the sessions of a namespace.

#include <algorithm>
#include <memory>
#include <optional>

#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/session_match.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/user.h"

namespace cloakroom {
namespace {

/// Determines which sessions of this shard a page of SESSION.SCAN must cover.
ScanScope ScopeOf(const CommandContext& ctx, bool wants_all) {
  if (ctx.client.origin.cluster_aware && !wants_all) return ScanScope::kShard;
  const SessionSpace& sessions = ctx.keys.sessions();
  if (sessions.OwnsAll()) return ScanScope::kShard;
  if (ctx.client.route.is_gathered) return ScanScope::kPartOfAll;
  // Until slots move to a second shard, the first may have scattered sessions that it has not yet
  // announced. kOwnRun would list those in another order, so a scan in progress would miss some.
  return sessions.own_slots()->all() ? ScanScope::kShard : ScanScope::kOwnRun;
}

Result<SessionMatch> MatchOf(const CommandContext& ctx, const opt::OfSearch& options) {
  return SessionMatch::Of(
      {.ip = options.ip,
       .before = options.before ? std::optional(ctx.FromWall(*options.before)) : std::nullopt,
       .agent = options.agent,
       .meta = ListOf(options.meta)});
}

/// Reads the page at the cursor, and keeps the sessions that match. May suspend the command.
Result<ScanPage> ReadPage(CommandContext& ctx, std::string_view ns, const opt::OfSearch& options,
                          const SessionMatch& match, ScanScope scope) {
  int64_t cursor = 0;
  if (!ParseInteger(CursorOf(options), cursor) || cursor < 0)
    return Fail(Code::kInvalid,
                "invalid CURSOR, must be 0 or the cursor returned by the previous call");
  if (scope == ScanScope::kOwnRun) TRY_VOID(AwaitCurrentTopology(ctx, ns));
  const SessionSpace& space = ctx.keys.sessions();
  std::shared_ptr<SlotSearch>& search = ctx.client.wait.Progress<Wait::Call>().search;
  if (search == nullptr) search = std::make_shared<SlotSearch>();
  ScanPage page = ScanSessions(space, ns, scope, static_cast<uint64_t>(cursor), PageSizeOf(options),
                               ctx.now, *search);
  if (search->order != 0) return ctx.RetryAfter(1);
  if (!match.empty())
    std::erase_if(page.sessions, [&](const ScanPage::Session& each) {
      return !match.Matches(space, space.View(*each.entry));
    });
  return page;
}

}  // namespace

/// SESSION.SCAN ns [CURSOR c] [COUNT n] [ALL] [conditions] -> the next cursor and a page of
/// sessions. A reply that will be merged with those of other shards also lists the sessions'
/// positions, after the cursor.
Result<void> SessionScan(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionScan::Parse(args));
  TRY(const SessionMatch match, MatchOf(ctx, options));
  if (!match.empty()) TRY_VOID(CheckNodesSupport(ctx, "a search needs", Feature::kIncidents));
  const ScanScope scope = ScopeOf(ctx, options.all);
  TRY(ScanPage page, ReadPage(ctx, args[1], options, match, scope));
  const SessionSpace& space = ctx.keys.sessions();
  const bool is_part = scope == ScanScope::kPartOfAll;
  const bool is_first_run = ctx.client.wait.until_ms == kNoDeadline;
  bool is_unanswered = false;
  std::erase_if(page.sessions, [&](const ScanPage::Session& each) {
    // Both copies of a user's session in transit have the same position, so the merge removes the
    // duplicate.
    if (is_part && !space.View(*each.entry).anonymous()) return false;
    const std::optional<bool> has_arrived =
        HasArrivedElsewhere(ctx, SessionKey::FromBytes(each.entry->key()), is_first_run);
    is_unanswered |= !has_arrived;
    return has_arrived.value_or(false);
  });
  if (is_unanswered) TRY_VOID(AwaitOtherShard(ctx, kSecondMs));
  reply.Array(is_part ? 3 : 2);
  reply.BulkInteger(static_cast<int64_t>(page.cursor));
  if (is_part) {
    reply.Array(page.sessions.size());
    for (const auto& each : page.sessions) reply.Integer(static_cast<int64_t>(each.position));
  }
  reply.Array(page.sessions.size());
  for (const ScanPage::Session& each : page.sessions) {
    const SessionView view = space.View(*each.entry);
    WriteListed(ctx, view, view.handle(), each.entry->deadline(), *space.NamespaceOf(view).names,
                true, false, reply);
  }
  return {};
}

/// SESSION.REVOKEMATCH ns [CURSOR c] [COUNT n] conditions -> the next cursor and the number of
/// sessions ended.
Result<void> SessionRevokeMatch(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionRevokeMatch::Parse(args));
  TRY(const SessionMatch match, MatchOf(ctx, options));
  if (match.empty())
    return Fail(
        Code::kInvalid,
        "IP, BEFORE, AGENT or META is required. To end all sessions, use SESSION.REVOKEALL");
  TRY_VOID(CheckNodesSupport(ctx, "SESSION.REVOKEMATCH needs", Feature::kIncidents));
  TRY(const std::string by, RevokerOf(ctx, options));
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], ""));
  if (!is_complete) return ReplyEnded(0, false, reply);
  TRY(const ScanPage page, ReadPage(ctx, args[1], options, match, ScopeOf(ctx, true)));
  const SessionSpace& space = ctx.keys.sessions();
  for (const ScanPage::Session& each : page.sessions) {
    const SessionKey key = SessionKey::FromBytes(each.entry->key());
    TRY_VOID(AwaitOpenSlot(ctx, key));
    AddEnd(space, space.NamespaceOf(space.View(*each.entry)), key, SessionEnd::kRevoked, ctx.now,
           ctx.batch, by);
  }
  WaitUntilFinal(ctx, args[1]);
  reply.Array(2);
  reply.BulkInteger(static_cast<int64_t>(page.cursor));
  return reply.Integer(std::ssize(page.sessions));
}

}  // namespace cloakroom
