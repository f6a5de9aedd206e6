#include "store/restore/restore_target.h"

#include <algorithm>

#include "store/base/coding.h"
#include "store/base/log.h"
#include "store/cluster/slots/take_state_op.h"
#include "store/collections/value_types.h"
#include "store/keyspace/databases.h"
#include "store/keyspace/idle_compressor.h"
#include "store/op/op_reader.h"
#include "store/op/session_place_op.h"
#include "store/rows/pending_eviction.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// A restore must neither unblock a user nor cause an id to be issued twice.
bool OutlivesRestore(uint32_t db) { return db == kBlocksDb || db == kSequencesDb; }

/// Whether a restore should skip `op`.
bool IsMootOp(const Keyspace& keys, const Op& op, TimeMs now) {
  // A history record comes with an op that clears its token's entry. Skip that op, because another
  // part of the backup may have restored the entry.
  if (op.kind == kOpSessionPlace)
    return op.payload.starts_with(static_cast<char>(SessionPlaceOp::Form::kEmpty));
  // The restore may have undone the login that this eviction belongs to.
  if (PendingEviction::TokenIn(op.db, op.key)) return true;
  if (op.kind == OpKind::kPutString && op.db == kSequencesDb) {
    const Entry* const own = keys.FindStored(op.db, keys.Ref(op.key));
    return own != nullptr &&
           ByteReader(own->value()).Int<int64_t>() >= ByteReader(op.payload).Int<int64_t>();
  }
  // A hash may be missing because all its fields expired in transit.
  return op.kind == OpKind::kSetDeadline && op.db < keys.databases() &&
         keys.Find(op.db, keys.Ref(op.key), now) == nullptr;
}

/// A session's creation time must fit in a 40-bit offset from its deadline.
bool HasStorableTimes(const Op& op) {
  SessionPlaceOp place;
  PlacedParts parts;
  if (!Decode(op, place, parts)) return false;
  if (place.form != SessionPlaceOp::Form::kSession) return true;
  const TimeMs life_ms =
      std::min(place.seen + place.idle_ms, place.abs_start + place.abs_ms) - place.created;
  return std::min({place.created, place.seen, place.abs_start}) > 0 && life_ms >= 0 &&
         life_ms < TimeMs{1} << 40 && place.created + life_ms < kDeadlineMax / 2;
}

/// Whether an op preserves its database's invariants and allocates no more bytes than it carries.
/// Slot migration may leave holes in a string, but a snapshot is sent in order.
bool IsSnapshotOp(const Keyspace& keys, const Op& op, TimeMs now) {
  if (op.kind == kOpSessionPlace) return HasStorableTimes(op);
  if (op.ForSessions() || op.kind == OpKind::kDelete) return true;
  if (!HasDatabase(op.db, keys.databases())) return false;
  if (IsRowDb(op.db) && op.key.size() < kRowTagBytes) return false;
  if (IsRowDb(op.db) && op.db != kBlocksDb && op.deadline != kNoDeadline) return false;
  if (op.db == kFriendsDb) return op.kind == OpKind::kSortedAdd || op.kind == OpKind::kSetDeadline;
  if (op.kind != OpKind::kWriteString) return !IsRowDb(op.db) || !CollectionOpOf(op.kind);
  const Entry* const entry = keys.Find(op.db, keys.Ref(op.key), now);
  return op.offset == (entry == nullptr ? 0 : keys.Plain(*entry).value_size());
}

}  // namespace

Result<bool> RestoreTarget::Admit(const RestoreRequest& request) const {
  using enum RestoreRequest::Operation;
  using Stage = RestoreMark::Stage;
  const RestoreMark mark = RestoreMark::Of(shard_.keys());
  if (request.operation == kStatus || (request.operation == kOpen && !mark.exists())) return false;
  if (request.operation == kBegin && !mark.exists()) {
    if (!IsEmpty()) return Fail(Code::kUnavailable, "the target is not empty");
    // Wait for a slot handover to finish, because its topology change may already be proposed.
    if (context_.peers.held != nullptr && context_.peers.held->any())
      return Fail(Code::kVerbatim, "TRYAGAIN slots are migrating");
    return true;
  }
  if (!mark.exists())
    return Fail(Code::kUnavailable, "another run has ended the restore, or a shard lost its data");
  if (request.operation == kTakeOver && request.body == mark.name) return request.run != mark.run;
  if (request.run != mark.run)
    return Fail(Code::kUnavailable, "another run is restoring {}", mark.name);
  if (request.operation < kClear || request.step <= mark.step) return false;
  if (request.step != mark.step + 1)
    return Fail(Code::kUnavailable, "a shard has lost a part of the restored data");
  const Stage needed = request.operation >= kPrepare  ? Stage::kSettling
                       : request.operation == kSettle ? Stage::kLoaded
                                                      : Stage::kLoading;
  if (mark.stage < needed && !(request.operation == kOpen && IsEmpty()))
    return Fail(Code::kUnavailable, "the restored data is incomplete");
  if (request.operation == kPrepare && !IsSettled())
    return Fail(Code::kVerbatim, "TRYAGAIN changes between shards are still in flight");
  return true;
}

Result<void> RestoreTarget::Apply(const RestoreRequest& request) {
  using enum RestoreRequest::Operation;
  using Stage = RestoreMark::Stage;
  // Reserve extra log space, because converted timestamps may take more bytes.
  const uint64_t log_bytes = 2 * request.body.size() + (32 << 10);
  if (!shard_.durability().CanAccept(log_bytes) ||
      (!shard_.HasLogSpace(log_bytes) &&
       shard_.durability().ReserveLogSpace(log_bytes) != LogSpace::kYes))
    return Fail(Code::kVerbatim, "TRYAGAIN the disk is full or too slow");
  if (request.operation == kLoad) TRY_VOID(CheckMemory(request.body.size()));

  const Keyspace& keys = shard_.keys();
  RestoreMark mark = RestoreMark::Of(keys);
  mark.run = request.run;
  mark.step = request.step;
  WriteBatch batch;
  if (request.operation == kBegin) {
    mark.name = request.body;
    Log(LogLevel::kNotice, "A restore has started. Until it ends, clients get LOADING");
  } else if (request.operation == kClear) {
    batch.FlushAll();
    for (uint32_t db = kUsersDb; IsRowDb(db); ++db)
      if (!OutlivesRestore(db)) batch.FlushDb(db);
  } else if (request.operation == kOpen) {
    Log(LogLevel::kNotice, "The restore {}", mark.is_partial() ? "was aborted" : "is complete");
  }
  if (request.operation != kTakeOver)
    mark.stage = request.operation == kOpen     ? Stage::kNone
                 : request.operation >= kSettle ? Stage::kSettling
                 : request.operation == kSeal   ? Stage::kLoaded
                                                : Stage::kLoading;
  mark.Put(keys, batch);
  shard_.OpenRecord();
  Result<void> applied = request.operation == kLoad ? Load(request) : Result<void>();
  if (applied) shard_.Commit(batch);
  shard_.CloseRecord();
  return applied;
}

Result<void> RestoreTarget::CheckMemory(size_t bytes) {
  if (shard_.keys().Detached() > 0)
    return Fail(Code::kVerbatim, "TRYAGAIN the data of an earlier run is being freed");
  // Session history can be evicted to make room. The tolerance lets a full server's backup fit.
  constexpr uint64_t kTolerancePart = 50;
  const MemoryBudget& budget = shard_.Measure();
  if (!budget.limited() || budget.Excess() <= shard_.keys().sessions().history().bytes() +
                                                  budget.limit() / kTolerancePart + bytes)
    return {};
  shard_.keys().sessions().RepackIndexes();
  // Values arrive uncompressed, and may fit in memory only after compression.
  shard_.keys().compressor().Hurry();
  return Fail(Code::kNoMemory, "the backup does not fit into a shard's memory limit of {} bytes",
              shard_.budget().limit());
}

Result<void> RestoreTarget::Load(const RestoreRequest& request) {
  const Keyspace& keys = shard_.keys();
  const SlotSet slots = OwnSlots();
  const TimeMs shift = request.wall_offset_ms - shard_.wall_offset_ms();
  WriteBatch batch;
  OpReader reader(request.body);
  for (Op op; reader.Next(op);) {
    if (IsMootOp(keys, op, shard_.now())) continue;
    if (!IsSnapshotOp(keys, op, shard_.now()) ||
        !TakeStateOp(keys, shard_.now(), slots, op, shift, batch))
      return Fail(Code::kInvalid, "a value of the backup does not fit this shard");
    shard_.Commit(batch);
  }
  if (!reader.ok()) return Fail(Code::kInvalid, "malformed ops");
  return {};
}

RestoreStatus RestoreTarget::Status(bool with_slots) const {
  return {.mark = RestoreMark::Of(shard_.keys()),
          .slots = with_slots ? OwnSlots() : SlotSet(),
          .wall = ToWall(shard_.now(), shard_.wall_offset_ms()),
          .databases = shard_.keys().databases(),
          .is_empty = IsEmpty() && !shard_.keys().HasBlocks()};
}

RestoreContents RestoreTarget::Contents(std::string_view cursor) const {
  const Keyspace& keys = shard_.keys();
  RestoreContents contents;
  std::vector<std::string>& obstacles = contents.obstacles;
  keys.ForEachDatabase([&](uint32_t db) {
    if (keys.Size(db) > 0)
      obstacles.push_back(fmt::format("keys in database {}: FLUSHALL deletes them", db));
  });
  if (keys.sessions().CountsOf(nullptr, shard_.now()).live > 0)
    obstacles.emplace_back("sessions: stop the applications, and run FLUSHALL");
  const Databases& stored = shard_.keys().stored();
  stored.users().ForEach(nullptr, [&](std::string_view ns) {
    obstacles.push_back(
        fmt::format("user records in {0}: `table drop users {0}` deletes them", ns));
  });
  stored.friend_lists().ForEach(nullptr, [&](std::string_view ns) {
    obstacles.push_back(
        fmt::format("friendships in {0}: `table drop friends {0}` deletes them", ns));
  });
  if (obstacles.empty() && !IsEmpty())
    obstacles.emplace_back(
        "index entries or pending changes of rows: they go shortly after their tables");

  constexpr size_t kPageBlocks = 1000;
  const auto take = [&](const Entry& entry) {
    contents.blocks.emplace(entry.key(), entry.deadline() == kNoDeadline
                                             ? kNoDeadline
                                             : ToWall(entry.deadline(), shard_.wall_offset_ms()));
  };
  // Each page covers whole slots, because a failover changes the scan order within a slot.
  uint32_t slot = cursor.empty() ? 0 : ByteReader(cursor).Int<uint32_t>();
  for (; slot < kSlotCount && contents.blocks.size() < kPageBlocks; ++slot) {
    if (keys.SlotSize(kBlocksDb, slot) == 0 || !keys.sessions().Owns(slot)) continue;
    for (uint64_t at = 0; (at = keys.ScanSlot(kBlocksDb, slot, at, shard_.now(), take)) != 0;) {
    }
  }
  if (slot < kSlotCount) AppendInt(contents.cursor, slot);
  return contents;
}

bool RestoreTarget::IsSettled() const {
  const Keyspace& keys = shard_.keys();
  return keys.Size(kUserOutboxDb) + keys.Size(kFriendOutboxDb) + keys.Size(kLocksDb) == 0;
}

bool RestoreTarget::IsEmpty() const {
  const Keyspace& keys = shard_.keys();
  size_t entries = 0;
  keys.ForEachStored([&](uint32_t db) {
    entries += db == kReceiptsDb || OutlivesRestore(db) ? 0 : keys.Size(db);
  });
  return entries == 0 && keys.sessions().CountsOf(nullptr, shard_.now()).live == 0;
}

SlotSet RestoreTarget::OwnSlots() const {
  return context_.peers.own == nullptr ? ~SlotSet() : *context_.peers.own;
}

}  // namespace cloakroom
