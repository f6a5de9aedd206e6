#include <algorithm>
#include <any>
#include <deque>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/rows/row_command.h"
#include "redis_compat/modules/rows/row_options.h"
#include "redis_compat/modules/rows/user_filter.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_routing.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "redis_compat/routing/footprint.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/operations/sessions/user.h"
#include "store/rows/folding.h"
#include "store/rows/row_scan.h"
#include "store/rows/unique_value.h"
#include "store/rows/user_block.h"
#include "store/rows/user_row.h"

namespace cloakroom {
namespace {

// Commands that read user records.

/// The fields that a read command selects with its FIELDS option.
class WantedFields {
 public:
  explicit WantedFields(const opt::FieldNames& option) : all_(!option.field_names) {
    if (option.field_names) names_.assign(option.field_names->begin(), option.field_names->end());
    std::ranges::sort(names_);
  }

  /// Writes a user as a map with the keys `id`, `version`, `fields` and, if given, `at`.
  void Write(std::string_view id, const UserRow& row, std::optional<TimeMs> at,
             Reply& reply) const {
    reply.Map(at ? 4 : 3);
    reply.Pair("id", id);
    reply.NamedInteger("version", row.version());
    reply.Bulk("fields");
    size_t count = all_ ? row.size() : 0;
    if (!all_) row.ForEach([&](auto name, auto /*value*/) { count += Has(name) ? 1 : 0; });
    reply.Map(count);
    row.ForEach([&](std::string_view name, std::string_view value) {
      if (Has(name)) reply.Pair(name, value);
    });
    if (at) reply.NamedInteger("at", *at);
  }

 private:
  [[nodiscard]] bool Has(std::string_view name) const {
    return all_ || std::ranges::binary_search(names_, name);
  }

  const bool all_;
  std::vector<std::string_view> names_;
};

/// Reads the user row at `key`. The read counts as an access, so the row is not compressed as idle.
UserRow ReadUser(const CommandContext& ctx, const RowKey& key) {
  const Entry* const entry = ctx.Touched(key.Find(ctx.keys));
  if (entry == nullptr) return {};
  if (entry->compressed() && !ctx.client.options.no_touch) ctx.keys.RecordRead(kUsersDb, *entry);
  return UserRow(ctx.keys.Plain(*entry).value());
}

/// USER.GET ns id [FIELDS n f ...] -> nil, or a map with `id`, `version`, `fields` and `at`.
Result<void> UserGet(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  TRY(const auto& options, opt::UserGet::Parse(args));
  const UserRow row = ReadUser(ctx, UserKey(args[1], args[2]));
  if (!row.exists()) return reply.Null();
  WantedFields(options).Write(args[2], row, ctx.services.rows().ReadAt(), reply);
  return {};
}

/// Looks up the user who owns a unique field value, and calls `write(id, row, at)` to reply.
/// Replies nil if there is no such user.
Result<void> ReplyWithHolder(CommandContext& ctx, Args args, Reply& reply, const auto& write) {
  TRY(const std::optional<RowKey> index, IndexKey(args[1], args[2], args[3]));
  const std::string_view holder = index ? HolderOf(ctx.keys, *index) : "";
  if (!index || holder.empty()) {
    if (HasUnknownFolding(args[2], args[3])) TRY_VOID(CheckPortable(args[2], args[3]));
    return reply.Null();
  }
  const RowName name{args[1], holder, index->bytes};
  const auto write_unless_stale = [&](const UserRow& row, TimeMs at) -> Result<void> {
    const std::string_view value = row.ValueOf(args[2]).value_or("");
    if (value != args[3] && !row.Has(name.ns, name.rest) && !HasUnknownFolding(args[2], value))
      return reply.Null();
    write(name.user, row, at);
    return {};
  };
  ShardRows& rows = ctx.services.rows();
  const RowKey key = UserKey(name.ns, name.user);
  if (rows.Serves(key.slot())) return write_unless_stale(ReadUser(ctx, key), rows.ReadAt());
  if (ctx.shard.following())
    return Fail(Code::kVerbatim, "TRYAGAIN A shard was just added to the cluster");
  const RowAnswer* const answer = rows.lookups().Find(ctx.client.id, name);
  if (answer == nullptr) return AwaitRows(ctx);
  if (answer->verdict == RowAnswer::Verdict::kTimedOut) return OtherShardUnreachable();
  if (answer->verdict != RowAnswer::Verdict::kDone) return reply.Null();
  return write_unless_stale(UserRow(answer->text), answer->wall);
}

/// USER.FIND ns field value [FIELDS n f ...] -> the matching user, in the format of USER.GET.
Result<void> UserFind(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 0));
  TRY(const auto& options, opt::UserFind::Parse(args));
  return ReplyWithHolder(ctx, args, reply, [&](std::string_view id, const UserRow& row, TimeMs at) {
    WantedFields(options).Write(id, row, at, reply);
  });
}

/// USER.ID ns field value -> the user's id, or nil. Looking up the field `id` tests whether a user
/// exists.
Result<void> UserIdOf(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 0));
  if (args[2] == "id")
    return UserKey(args[1], args[3]).Find(ctx.keys) != nullptr ? reply.Bulk(args[3]) : reply.Null();
  return ReplyWithHolder(
      ctx, args, reply,
      [&](std::string_view id, const UserRow& /*row*/, TimeMs /*at*/) { reply.Bulk(id); });
}

/// USER.COUNT ns -> the number of users in this shard.
Result<void> UserCount(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 0));
  return reply.Integer(static_cast<int64_t>(ctx.keys.OwnUsers(args[1])));
}

/// A page of USER.SCAN. Large rows can make it take several iterations.
struct UserPage {
  UserFilter filter;
  int64_t cursor = 0;
  size_t scanned = 0;
  std::deque<RowKey> keys{};  // keys of the rows left for later iterations
  std::string row{};          // a copy of the first remaining row, or empty
  std::string found{};        // the encoded users that matched the filter
  size_t found_count = 0;
};

/// Examines the rows of a page for about 4 ms.
class UserSlice {
 public:
  UserSlice(const CommandContext& ctx, const opt::UserScan& options, UserPage& page)
      : keys_(ctx.keys), wanted_(options), page_(page), found_(page.found, ctx.client.protocol) {}

  void Begin(const RowPage& rows) {
    for (const Entry* const entry : rows.entries)
      if (!page_.keys.empty() || !Examine(entry->key(), UserRow(keys_.Plain(*entry).value())))
        page_.keys.push_back({kUsersDb, std::string(entry->key())});
  }

  void Continue() {
    for (; !page_.keys.empty(); page_.keys.pop_front()) {
      const RowKey& key = page_.keys.front();
      const UserRow row = page_.row.empty() ? UserRow::At(keys_, key) : UserRow(page_.row);
      if (row.exists() && !Examine(key.bytes, row)) return;
    }
  }

 private:
  /// Applies the scan's filter to a user row. Returns false if the time slice ends first.
  bool Examine(std::string_view key, const UserRow& row) {
    constexpr size_t kSliceNs = 4'000'000;
    constexpr size_t kFieldNs = 20;
    const std::string_view id = RowName::Of(key).user;
    std::optional<bool> passes;
    while (!passes.has_value() && work_ns_ < kSliceNs)
      passes = page_.filter.Step(id, row, work_ns_);
    if (!passes.has_value()) {
      if (page_.row.empty()) page_.row = row.bytes();
      return false;
    }
    if (*passes) {
      wanted_.Write(id, row, std::nullopt, found_);
      ++page_.found_count;
    }
    work_ns_ += row.bytes().size() + kFieldNs * row.size();
    page_.row.clear();
    return true;
  }

  const Keyspace& keys_;
  const WantedFields wanted_;
  UserPage& page_;
  Reply found_;
  size_t work_ns_ = 0;
};

/// USER.SCAN ns [CURSOR c] [COUNT n] [MATCH f pattern ...] [NOCASE] [WITHSCANNED] [FIELDS n f ...]
/// -> cursor, users; with WITHSCANNED also how many users were examined.
Result<void> UserScan(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 0));
  TRY(const auto& options, opt::UserScan::Parse(args));
  std::any& progress = ctx.services.rows().ScanOf(ctx.client.id);
  const bool is_first_run = ctx.client.wait.Progress<Wait::Job>().count++ == 0;
  auto* page = std::any_cast<UserPage>(&progress);
  // A row that has moved to another shard since the last iteration must not count as deleted.
  const auto is_here = [&ctx](const RowKey& key) { return ctx.keys.sessions().Owns(key.slot()); };
  if (is_first_run || page == nullptr || !std::ranges::all_of(page->keys, is_here)) {
    TRY(UserFilter filter, UserFilter::Parse(ListOf(options.matches), options.no_case));
    TRY(const RowPage rows, ScanRows(ctx.keys, ctx.now, kUsersDb, args[1], CursorOf(options),
                                     PageSizeOf(options), kRowPageBytes / filter.Cost()));
    page =
        &progress.emplace<UserPage>(UserPage{std::move(filter), rows.cursor, rows.entries.size()});
    UserSlice(ctx, options, *page).Begin(rows);
  } else {
    UserSlice(ctx, options, *page).Continue();
  }
  if (!page->keys.empty()) return ctx.RetryAfter(1);
  reply.Array(options.with_scanned ? 3 : 2);
  reply.BulkInteger(page->cursor);
  reply.Array(page->found_count);
  reply.Put(page->found);
  if (options.with_scanned) reply.Integer(static_cast<int64_t>(page->scanned));
  return {};
}

// Commands that change user records.

tl::unexpected<Error> NoUser() { return Fail(Code::kVerbatim, "NOUSER no such user"); }

/// Whether the client must wait because another client is claiming unique values for this user.
bool IsLocked(const CommandContext& ctx, const RowKey& user) {
  return !ctx.services.rows().claims().MayWrite(ctx.client.id, user);
}

/// Returns the elements of `values` that are not in `others`.
std::vector<UniqueValue> ValuesBesides(std::vector<UniqueValue> values,
                                       const std::vector<UniqueValue>& others) {
  std::erase_if(values, [&others](const UniqueValue& value) {
    return std::ranges::find(others, value.index, &UniqueValue::index) != others.end();
  });
  return values;
}

/// Replaces the user row `old` with `next` once the new unique values are claimed, and releases the
/// old values. An empty `next` deletes the user. Returns false while a claim is pending, in which
/// case the caller must return AwaitRows().
Result<bool> ReplaceUser(CommandContext& ctx, const RowKey& key, const UserRow& old,
                         const UserRow& next) {
  ShardRows& rows = ctx.services.rows();
  const RowName name = key.name();
  TRY(const std::vector<UniqueValue> had, old.UniqueValues(name.ns));
  TRY(const std::vector<UniqueValue> has, next.UniqueValues(name.ns));
  for (const std::string_view field : kFoldedFields)
    if (const auto value = next.ValueOf(field); value && value != old.ValueOf(field))
      TRY_VOID(CheckPortable(field, *value));
  TRY(const bool may, rows.claims().Claim(ctx.client.id, key, ValuesBesides(has, had), ctx.batch));
  if (!may) return false;
  for (const UniqueValue& value : ValuesBesides(had, has))
    rows.outbox().Release({name.ns, name.user, value.index.bytes}, ctx.batch);
  if (next.exists())
    key.Put(ctx.keys, next.bytes(), ctx.batch);
  else
    key.Delete(ctx.keys, ctx.batch);
  return true;
}

/// USER.CREATE ns id FIELDS n f v ... -> OK.
Result<void> UserCreate(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  TRY(const auto& options, opt::UserCreate::Parse(args));
  TRY(const std::string next, UserRow().Next({}, ListOf(options.fields)));
  const RowKey key = UserKey(args[1], args[2]);
  if (IsLocked(ctx, key)) return AwaitRows(ctx);
  if (const UserRow old = UserRow::At(ctx.keys, key); old.exists()) {
    if (old.bytes() == next) return reply.Ok();
    return Fail(Code::kVerbatim, "EXISTS there is another user with this id");
  }
  TRY(const bool is_done, ReplaceUser(ctx, key, {}, UserRow(next)));
  return is_done ? reply.Ok() : AwaitRows(ctx);
}

/// USER.SET ns id [IFVER v] [DEL n f ...] [FIELDS n f v ...] -> the record's new version.
Result<void> UserSet(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  TRY(const auto& options, opt::UserSet::Parse(args));
  const RowKey key = UserKey(args[1], args[2]);
  if (IsLocked(ctx, key)) return AwaitRows(ctx);
  const UserRow old = ReadUser(ctx, key);
  if (!old.exists()) return NoUser();
  if (options.if_version && *options.if_version != old.version())
    return Fail(Code::kVersionConflict, "{}", old.version());
  TRY(const std::string bytes, old.Next(ListOf(options.deleted), ListOf(options.fields)));
  const UserRow next(bytes);
  if (ListOf(options.fields).empty() && next.size() == old.size())
    return reply.Integer(old.version());
  TRY(const bool is_done, ReplaceUser(ctx, key, old, next));
  return is_done ? reply.Integer(next.version()) : AwaitRows(ctx);
}

/// USER.DELETE ns id -> 1, or 0 if the user has no record. If the user may have sessions in other
/// shards, every shard executes the command.
Result<void> UserDelete(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  const RowKey key = UserKey(args[1], args[2]);
  if (IsLocked(ctx, key)) return AwaitRows(ctx);
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], args[2]));
  if (AsksToConfirm(ctx, args[1], args[2], reply)) return {};
  const bool is_owner = ctx.services.rows().Owns(key.slot());
  const UserRow old = is_owner ? UserRow::At(ctx.keys, key) : UserRow();
  if (old.exists())
    TRY_VOID(ReplaceUser(ctx, key, old, {}));
  else
    TRY_VOID(CheckCapacityToRevoke(ctx, args[1]));
  WaitUntilFinal(ctx, args[1]);
  ExpectNamespace(ctx, args[1]);
  // Deleting the user's row frees enough memory for the revocation mark.
  const bool lacks_memory = !old.exists() && ctx.shard.evictor().IsStuck();
  RevokeUser(ctx.keys.sessions(), args[1], args[2], {}, ctx.now, ctx.batch, {}, lacks_memory);
  ForgetUser(ctx.keys.sessions(), args[1], args[2], ctx.batch);
  EraseBlockReason(ctx.keys, args[1], args[2], ctx.now, ctx.batch);
  if (is_owner)
    ctx.services.audit().ExpectSuccess(
        {.event = AuditEvent::kErase, .ns = args[1], .user = args[2], .command = "USER.DELETE"});
  return ReplyEnded(old.exists() ? 1 : 0, is_complete, reply);
}

/// USER.REPAIR ns id -> OK. Restores the index entries for the user's unique values.
Result<void> UserRepair(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckRowNames(args, 1));
  const RowKey key = UserKey(args[1], args[2]);
  if (IsLocked(ctx, key)) return AwaitRows(ctx);
  const UserRow row = UserRow::At(ctx.keys, key);
  if (!row.exists()) return NoUser();
  TRY(const std::vector<UniqueValue> values, row.UniqueValues(args[1]));
  TRY(const bool is_done,
      ctx.services.rows().claims().Claim(ctx.client.id, key, values, ctx.batch));
  return is_done ? reply.Ok() : AwaitRows(ctx);
}

// The command table.

RowKey UserOf(Args args) { return UserKey(args[1], args[2]); }

/// Returns the key that routes a user lookup. A value that cannot be indexed goes to an arbitrary
/// slot, whose shard rejects it or replies nil.
RowKey IndexEntryOf(Args args) {
  if (args[2] == "id") return UserKey(args[1], args[3]);
  return IndexKey(args[1], args[2], args[3]).value_or(std::nullopt).value_or(UserOf(args));
}

Footprint UserLookupFootprint(Args args, const FootprintContext& /*context*/) {
  Footprint footprint{.kinds = Footprint::kLookups};
  footprint.AddName(IndexEntryOf(args).bytes);
  return footprint;
}

Footprint UserCreateFootprint(Args args, const FootprintContext& /*context*/) {
  Footprint footprint{.kinds = Footprint::kClaims, .remote = true};
  for (size_t i = 5; i + 1 < args.size(); i += 2) {
    if (!IsUniqueField(args[i])) continue;
    if (const auto index = IndexKey(args[1], args[i], args[i + 1]).value_or(std::nullopt))
      footprint.AddName(index->bytes);
  }
  return footprint;
}

// The pipeline conflicts of a command that may claim or release unique values which are not among
// its arguments.
constexpr uint16_t kAnyValue = Footprint::kClaims | Footprint::kLookups;

Footprint UserSetFootprint(Args args, const FootprintContext& /*context*/) {
  if (std::ranges::none_of(args.From(3), IsUniqueField)) return {.conflicts = Footprint::kLookups};
  return {.kinds = Footprint::kClaims, .conflicts = kAnyValue};
}

/// Hides all arguments but the first `kShown`. The options begin at argument `kOptions`.
template <size_t kShown, size_t kOptions>
void RedactUser(std::span<std::string> args) {
  for (size_t i = kShown; i < std::min(kOptions, args.size()); ++i) args[i] = kRedacted;
  constexpr const OptionSpec* kKnown[] = {
      kOptions == 3 ? &opt::Fields::kSpec : &opt::FieldNames::kSpec, &opt::Del::kSpec,
      &opt::Cursor::kSpec};
  RedactArguments(args.subspan(std::min(kOptions, args.size())), "", kKnown);
}

constexpr CommandSpec WithSecrets(CommandSpec spec,
                                  void (*redact)(std::span<std::string>) = RedactUser<3, 3>) {
  spec.redact = redact;
  return spec;
}

constexpr Routing kUserLookupRouting{.is_never_redirected = Always, .asks_other_shard = true};
constexpr Routing kUserScanRouting{.scope = Routing::Scope::kCursor,
                                   .locate = LocateCursorOption<opt::UserScan>,
                                   .is_never_redirected = Always};
constexpr Routing kUserDeleteRouting{.is_scattered = HistoryIsScattered,
                                     .on_transit = Routing::OnTransit::kUntilTimeout,
                                     .sums_attempts = true};

constexpr CommandSpec UserCountCommand() {
  CommandSpec spec = RowCommand("user.count", 2, kReadonly | kFast | kShowsKey, "user", 0, nullptr,
                                "Counts the users of a namespace", "ns", UserCount);
  spec.since = "0.3.0";
  return spec.With(Routing{.scope = Routing::Scope::kAllShards, .is_never_redirected = Always});
}

constexpr CommandSpec kUsers[] = {
    WithSecrets(RowCommand("user.create", -5, kWrite | kDenyOom | kFast, "user", 2, UserOf,
                           "Creates a user record", opt::UserCreate::kSyntax, UserCreate)
                    .With(UserCreateFootprint)),
    RowCommand("user.get", -3, kReadonly | kFast, "user", 2, UserOf, "Reads a user record",
               opt::UserGet::kSyntax, UserGet),
    WithSecrets(RowCommand("user.find", -4, kReadonly | kFast, "user", 3, IndexEntryOf,
                           "Finds a user record by a unique field, such as email",
                           opt::UserFind::kSyntax, UserFind)
                    .With(kUserLookupRouting)
                    .With(UserLookupFootprint),
                RedactUser<3, 4>),
    WithSecrets(RowCommand("user.id", 4, kReadonly | kFast, "user", 3, IndexEntryOf,
                           "Finds a user by a unique field, without returning any fields",
                           "ns field value", UserIdOf)
                    .With(kUserLookupRouting)
                    .With(UserLookupFootprint),
                RedactUser<3, 4>),
    WithSecrets(RowCommand("user.set", -3, kWrite | kMayGrow | kFast, "user", 2, UserOf,
                           "Sets and deletes fields of a user record", opt::UserSet::kSyntax,
                           UserSet)
                    .With(UserSetFootprint)),
    RowCommand("user.delete", 3, kWrite | kFast | kAuditedByHandler | kRevokesLogins, "user", 2,
               UserOf, "Deletes a user record, and ends all of the user's sessions", "ns user-id",
               UserDelete)
        .With(kUserDeleteRouting)
        .LogsOut()
        .With(FixedFootprint<Footprint::kLists, kAnyValue>),
    UserCountCommand(),
    WithSecrets(RowCommand("user.scan", -2, kReadonly | kAudited, "user dangerous", 0, nullptr,
                           "Incrementally lists or searches the users of a namespace",
                           opt::UserScan::kSyntax, UserScan)
                    .With(kUserScanRouting),
                RedactUser<2, 2>),
    RowCommand("user.repair", 3, kWrite | kMayGrow | kExemptAsRoutine, "user dangerous", 2, UserOf,
               "Rebuilds the index entries for a user's unique fields", "ns user-id", UserRepair)
        .With(FixedFootprint<Footprint::kClaims, kAnyValue>),
};

}  // namespace

void RegisterUsers(Registry& registry) { registry.Add(kUsers); }

}  // namespace cloakroom
