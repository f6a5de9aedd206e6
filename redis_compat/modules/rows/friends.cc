#include <algorithm>

#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/rows/row_command.h"
#include "redis_compat/modules/rows/row_options.h"
#include "redis_compat/modules/sessions/session_routing.h"
#include "redis_compat/routing/footprint.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/rows/friendship.h"
#include "store/rows/row_scan.h"

namespace cloakroom {
namespace {

constexpr size_t kClearedMax = 1000;

// Commands that read friendships.

/// FRIEND.CHECK ns a b [b ...] -> the friendship state between user a and each user b.
Result<void> FriendCheck(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, args.size() - 2));
  reply.Array(args.size() - 3);
  for (const std::string_view other : args.From(3))
    reply.Bulk(FriendStateName(FindFriendRow(ctx.keys, {args[1], args[2], other}).state));
  return {};
}

Result<FriendState> ListedState(const opt::FriendList& options) {
  if (!options.state) return FriendState::kFriends;
  for (const FriendState state : kFriendLists)
    if (EqualsIgnoreCase(*options.state, FriendStateName(state))) return state;
  return Fail(Code::kInvalid, "unknown STATE '{}', must be friends, sent or received",
              Shown(*options.state));
}

/// FRIEND.LIST ns a [STATE state] [CURSOR c] [COUNT n] -> the next cursor, and a page of users,
/// each with the time at which the state began.
Result<void> FriendList(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  TRY(const auto& options, opt::FriendList::Parse(args));
  TRY(const FriendState state, ListedState(options));
  TRY(const FriendPage page, ListFriends(ctx.keys, FriendListKey(args[1], args[2], state),
                                         CursorOf(options), PageSizeOf(options)));
  reply.Array(2);
  reply.Bulk(page.cursor);
  reply.Array(page.users.size());
  for (const Scored& each : page.users) {
    reply.Array(2);
    reply.Bulk(each.member);
    reply.Integer(static_cast<TimeMs>(each.score));
  }
  return {};
}

/// FRIEND.COUNT ns a -> the numbers of friends, sent requests and received requests.
Result<void> FriendCount(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  reply.Map(std::size(kFriendLists));
  for (const FriendState state : kFriendLists) {
    reply.Bulk(FriendStateName(state));
    reply.Integer(
        static_cast<int64_t>(CountFriends(ctx.keys, FriendListKey(args[1], args[2], state))));
  }
  return {};
}

/// FRIEND.SCAN ns [CURSOR c] [COUNT n] -> the next cursor and a page of users.
Result<void> FriendScan(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 0));
  TRY(const auto& options, opt::FriendScan::Parse(args));
  TRY(const RowPage page,
      ScanRows(ctx.keys, ctx.now, kFriendsDb, args[1], CursorOf(options), PageSizeOf(options)));
  reply.Array(2);
  reply.BulkInteger(page.cursor);
  reply.Array(page.entries.size());
  for (const Entry* const entry : page.entries) reply.Bulk(RowName::Of(entry->key()).user);
  return {};
}

// Commands that change friendships.

/// Whether this primary is about to hand over its role. It then only finishes replies that wait for
/// other shards, and leaves new commands to the next primary.
bool WindsDown(const CommandContext& ctx) {
  return ctx.services.rpc().wind_down.Holds(ctx.client.id);
}

Result<FriendPair> PairOf(Args args) {
  TRY_VOID(CheckRowNames(args, 2));
  if (args[2] == args[3]) return Fail(Code::kInvalid, "the two users must differ");
  return FriendPair{args[1], args[2], args[3]};
}

/// Returns the authoritative row of a friendship, which is stored in the slot that owns the pair.
FriendRow DecidingRow(const CommandContext& ctx, const FriendPair& pair) {
  const FriendRow row = FindFriendRow(ctx.keys, pair.AtOwner());
  return pair.IsAtOwner() ? row : row.Mirrored();
}

/// Stores `row`, if given, as the state of a friendship. The reply waits until both users' rows
/// agree.
void WritePair(CommandContext& ctx, const FriendPair& pair, const std::optional<FriendRow>& row) {
  Outbox& outbox = ctx.services.rows().outbox();
  if (row) outbox.PutPair(pair.AtOwner(), pair.IsAtOwner() ? *row : row->Mirrored(), ctx.batch);
  outbox.Await(pair.AtOwner());
}

/// FRIEND.ADD ns a b [ASK] [NX] [SINCE ms] -> the new state, or nil.
Result<void> FriendAdd(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const FriendPair pair, PairOf(args));
  TRY(const auto& options, opt::FriendAdd::Parse(args));
  if (WindsDown(ctx)) return AwaitRows(ctx);
  const FriendState old = DecidingRow(ctx, pair).state;
  const bool only_asks = options.ask && (old == FriendState::kNone || old == FriendState::kSent);
  const FriendRow row{only_asks ? FriendState::kSent : FriendState::kFriends,
                      options.since.value_or(ctx.ToWall(ctx.now))};
  const bool changes = options.nx ? old == FriendState::kNone : old != row.state;
  WritePair(ctx, pair, changes ? std::optional(row) : std::nullopt);
  return changes ? reply.Bulk(FriendStateName(row.state)) : reply.Null();
}

/// FRIEND.REMOVE ns a b -> the previous friendship state, or nil if there was none.
Result<void> FriendRemove(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const FriendPair pair, PairOf(args));
  if (WindsDown(ctx)) return AwaitRows(ctx);
  const FriendState old = DecidingRow(ctx, pair).state;
  const bool changes = old != FriendState::kNone;
  WritePair(ctx, pair, changes ? std::optional(FriendRow()) : std::nullopt);
  return changes ? reply.Bulk(FriendStateName(old)) : reply.Null();
}

/// FRIEND.REPAIR ns a b -> OK. Rewrites both users' rows from the authoritative one.
Result<void> FriendRepair(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const FriendPair pair, PairOf(args));
  if (WindsDown(ctx)) return AwaitRows(ctx);
  WritePair(ctx, pair, DecidingRow(ctx, pair));
  return reply.Ok();
}

/// FRIEND.CLEAR ns a -> the number of friendship rows that remain to be cleared.
Result<void> FriendClear(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  if (WindsDown(ctx)) return AwaitRows(ctx);
  ShardRows& rows = ctx.services.rows();
  size_t all = 0;
  size_t cleared = 0;
  for (const FriendState state : kFriendLists) {
    const RowKey list = FriendListKey(args[1], args[2], state);
    all += CountFriends(ctx.keys, list);
    if (cleared == kClearedMax) continue;
    TRY(const FriendPage page, ListFriends(ctx.keys, list, "0", kClearedMax - cleared));
    cleared += page.users.size();
    for (const Scored& each : page.users) {
      const FriendPair pair = FriendPair{args[1], args[2], each.member}.AtOwner();
      if (rows.Serves(pair.slot()))
        WritePair(ctx, pair, FriendRow());
      else
        rows.outbox().RemoveAtOwner(pair);
    }
  }
  ctx.services.audit().ExpectSuccess(
      {.event = AuditEvent::kErase, .ns = args[1], .user = args[2], .command = "FRIEND.CLEAR"});
  return reply.Integer(static_cast<int64_t>(all - cleared));
}

// The command table.

RowKey FriendsOf(Args args) { return FriendListKey(args[1], args[2], FriendState::kFriends); }

RowKey OwnerFriendsOf(Args args) {
  const FriendPair pair = FriendPair{args[1], args[2], args[3]}.AtOwner();
  return FriendListKey(pair.ns, pair.user, FriendState::kFriends);
}

constexpr Routing kFriendScanRouting{
    .scope = Routing::Scope::kCursor,
    .locate =
        [](Args args) {
          return std::optional(kSlotCount + *LocateCursorOption<opt::FriendScan>(args));
        },
    .is_never_redirected = Always};

/// Builds the table entry of a FRIEND command. A write also changes the other user's side of the
/// friendship, which may be in another shard.
constexpr CommandSpec FriendCommand(std::string_view name, int arity, uint64_t flags,
                                    std::string_view categories, RowKey (*row_key)(Args),
                                    std::string_view summary, std::string_view syntax,
                                    Handler handler) {
  return RowCommand(name, arity, flags, categories, 2, row_key, summary, syntax, handler)
      .With(Routing{.is_never_redirected = Always, .delivers_later = (flags & kWrite) != 0});
}

// Friendship writes do not conflict: writes to one pair go to the same shard, and different pairs
// are independent.
constexpr auto kOfPair = FixedFootprint<Footprint::kFriendWrites>;
constexpr auto kOfLists = FixedFootprint<Footprint::kFriendReads, Footprint::kFriendWrites>;
constexpr auto kOfAllPairs = FixedFootprint<Footprint::kFriendWrites, Footprint::kFriendWrites>;

constexpr CommandSpec kFriends[] = {
    FriendCommand("friend.add", -4, kWrite | kDenyOom | kFast, "friend", OwnerFriendsOf,
                  "Creates a friendship or a friend request", opt::FriendAdd::kSyntax, FriendAdd)
        .With(kOfPair),
    FriendCommand("friend.remove", 4, kWrite | kFast | kExemptAsRoutine, "friend", OwnerFriendsOf,
                  "Removes a friendship or a friend request", "ns user other", FriendRemove)
        .With(kOfPair),
    FriendCommand("friend.check", -4, kReadonly | kFast, "friend", FriendsOf,
                  "Returns the friendship state between a user and other users",
                  "ns user other [other ...]", FriendCheck)
        .With(kOfLists),
    FriendCommand("friend.list", -3, kReadonly, "friend", FriendsOf,
                  "Lists a user's friends or requests, newest first", opt::FriendList::kSyntax,
                  FriendList)
        .With(kOfLists),
    FriendCommand("friend.count", 3, kReadonly | kFast, "friend", FriendsOf,
                  "Counts a user's friends and requests", "ns user", FriendCount)
        .With(kOfLists),
    FriendCommand(
        "friend.clear", 3, kWrite | kAuditedByHandler, "friend", FriendsOf,
        "Removes up to 1000 friendships and requests of a user, and returns how many remain",
        "ns user", FriendClear)
        .With(kOfAllPairs),
    RowCommand("friend.scan", -2, kReadonly | kAudited, "friend dangerous", 0, nullptr,
               "Incrementally lists the users who have friends or requests",
               opt::FriendScan::kSyntax, FriendScan)
        .With(kFriendScanRouting)
        .With(kOfLists),
    FriendCommand("friend.repair", 4, kWrite | kMayGrow | kExemptAsRoutine, "friend dangerous",
                  OwnerFriendsOf, "Repairs a friendship whose two sides differ", "ns user other",
                  FriendRepair)
        .With(kOfPair),
};

}  // namespace

void RegisterFriends(Registry& registry) { registry.Add(kFriends); }

}  // namespace cloakroom
