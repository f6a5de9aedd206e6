// SESSION.SCAN and REVOKEMATCH: commands that page through the sessions of a namespace.

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/history_scan.h"
#include "store/operations/sessions/session_match.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/user.h"
#include "store/sessions/event_observer.h"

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
  const auto in_store_time = [&ctx](std::optional<int64_t> wall) {
    return wall ? std::optional(ctx.FromWall(*wall)) : std::nullopt;
  };
  return SessionMatch::Of({.ip = options.ip,
                           .before = in_store_time(options.before),
                           .since = in_store_time(options.since),
                           .agent = options.agent,
                           .label = options.label,
                           .meta = ListOf(options.meta),
                           .acting = options.acting});
}

Result<uint64_t> PositionIn(const opt::Cursor& option) {
  int64_t cursor = 0;
  if (ParseInteger(CursorOf(option), cursor) && cursor >= 0) return static_cast<uint64_t>(cursor);
  return Fail(Code::kInvalid,
              "invalid CURSOR, must be 0 or the cursor returned by the previous call");
}

/// Reads the page at the cursor, and keeps the sessions that match. May suspend the command.
Result<ScanPage> ReadPage(CommandContext& ctx, std::string_view ns, const opt::OfSearch& options,
                          const SessionMatch& match, ScanScope scope) {
  TRY(const uint64_t cursor, PositionIn(options));
  if (scope == ScanScope::kOwnRun) TRY_VOID(AwaitCurrentTopology(ctx, ns));
  const SessionSpace& space = ctx.keys.sessions();
  std::shared_ptr<SlotSearch>& search = ctx.client.wait.Progress<Wait::Call>().search;
  if (search == nullptr) search = std::make_shared<SlotSearch>();
  ScanPage page =
      ScanSessions(space, ns, scope, cursor, PageSizeOf(options), ctx.now, *search, options.logins);
  if (search->order != 0) return ctx.RetryAfter(1);
  if (!match.empty())
    std::erase_if(page.sessions, [&](const ScanPage::Session& each) {
      return !match.Matches(space, space.View(*each.entry));
    });
  return page;
}

/// Removes the sessions in transit that their destination lists already. May suspend the command.
Result<void> DropArrived(CommandContext& ctx, ScanScope scope, ScanPage& page) {
  const SessionSpace& space = ctx.keys.sessions();
  const bool is_first_run = ctx.client.wait.until_ms == kNoDeadline;
  bool is_unanswered = false;
  std::erase_if(page.sessions, [&](const ScanPage::Session& each) {
    // Both copies of a user's session in transit have the same position, so the merge removes the
    // duplicate.
    if (scope == ScanScope::kPartOfAll && !space.View(*each.entry).anonymous()) return false;
    const std::optional<bool> has_arrived =
        HasArrivedElsewhere(ctx, SessionKey::FromBytes(each.entry->key()), is_first_run);
    is_unanswered |= !has_arrived;
    return has_arrived.value_or(false);
  });
  return is_unanswered ? AwaitOtherShard(ctx, kSecondMs) : Result<void>();
}

/// Writes a page up to the header of its list. A reply that will be merged with those of other
/// shards also has the items' positions, after the cursor.
void BeginPage(uint64_t cursor, const auto& items, ScanScope scope, Reply& reply) {
  const bool is_part = scope == ScanScope::kPartOfAll;
  reply.Array(is_part ? 3 : 2);
  reply.BulkInteger(static_cast<int64_t>(cursor));
  if (is_part) {
    reply.Array(items.size());
    for (const auto& each : items) reply.Integer(static_cast<int64_t>(each.position));
  }
  reply.Array(items.size());
}

/// Writes a session for the option LOGINS.
void WriteBriefLogin(const CommandContext& ctx, const SessionView& session, Reply& reply) {
  std::string address;
  std::string agent;
  const FieldNames& names = *ctx.keys.sessions().NamespaceOf(session).names;
  ForEachMeta(session, names, [&](const SessionItem& item) {
    if (item.name == kAddressMeta) address = item.value;
    if (item.name == kAgentMeta) agent = item.value;
  });
  char handle[kHandleChars];
  PutHandleText(handle, session.handle());
  const fmt::format_int login(ctx.ToWall(LoginTime(session)));
  const std::string_view items[] = {
      {handle, kHandleChars}, session.user, {login.data(), login.size()}, address, agent};
  WriteJoined(items, session, names, false, false, reply);
}

/// SESSION.SCAN with the option ENDED.
Result<void> ScanEnded(CommandContext& ctx, std::string_view ns, const opt::SessionScan& options,
                       const SessionMatch& match, Reply& reply) {
  TRY_VOID(CheckMayRun(ctx, "session.ended", ns));
  TRY(const uint64_t cursor, PositionIn(options));
  const SessionSpace& space = ctx.keys.sessions();
  if (space.PolicyOf(space.FindNamespace(ns)).history_ms == 0)
    return Fail(Code::kVerbatim, "NOHISTORY The policy of this namespace keeps no ended sessions");
  const ScanScope scope = ScopeOf(ctx, options.all);
  if (scope == ScanScope::kOwnRun) TRY_VOID(AwaitCurrentTopology(ctx, ns));
  TRY_VOID(AwaitHistoryRecords(ctx));
  const HistoryPage page =
      ScanHistory(space, ns, match, scope, cursor, PageSizeOf(options), ctx.now);
  BeginPage(page.cursor, page.records, scope, reply);
  for (const HistoryPage::Record& each : page.records)
    WriteEnded(ctx, ViewEnded(each.bytes), reply);
  return {};
}

}  // namespace

/// SESSION.SCAN ns [CURSOR c] [COUNT n] [ALL] [ENDED | LOGINS] [conditions] -> the next cursor and
/// a page of sessions.
Result<void> SessionScan(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionScan::Parse(args));
  TRY(const SessionMatch match, MatchOf(ctx, options));
  if (options.ended) return ScanEnded(ctx, args[1], options, match, reply);
  const ScanScope scope = ScopeOf(ctx, options.all);
  TRY(ScanPage page, ReadPage(ctx, args[1], options, match, scope));
  TRY_VOID(DropArrived(ctx, scope, page));
  BeginPage(page.cursor, page.sessions, scope, reply);
  const SessionSpace& space = ctx.keys.sessions();
  for (const ScanPage::Session& each : page.sessions) {
    const SessionView view = space.View(*each.entry);
    if (options.logins)
      WriteBriefLogin(ctx, view, reply);
    else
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
    return Fail(Code::kInvalid,
                "IP, BEFORE, SINCE, AGENT, META or ACTING is required. To end all sessions, use "
                "SESSION.REVOKEALL");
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
