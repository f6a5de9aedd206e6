#include "store/rdb/rdb_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "store/base/number.h"
#include "store/base/text/shown_text.h"
#include "store/keyspace/memory_plan.h"
#include "store/rdb/rdb_dump.h"

namespace cloakroom {
namespace {

constexpr size_t kNamedMax = 20;             // the maximum number of keys listed in a report
constexpr size_t kTimedBytesMax = 64 << 10;  // the size limit for expiring fields in one op

}  // namespace

std::string DescribeOthers(const RdbImport::Report& report) {
  std::string text;
  for (const auto& [type, count] : report.other_types)
    text += fmt::format("{}{} of type {}", text.empty() ? "" : ", ", count, type);
  for (size_t i = 0; i < std::min(report.others.size(), kNamedMax); ++i)
    text += fmt::format("{}{} (db {}, {})", i == 0 ? ": " : ", ", RedactedKey(report.others[i].key),
                        report.others[i].db, report.others[i].type);
  if (report.other_keys > kNamedMax) text += ", ...";
  return text;
}

DumpFootprint FootprintOf(Keyspace& scratch, std::string_view payload) {
  if (!DumpIsIntact(payload)) return {};
  WriteBatch flush;
  flush.Delete(0, scratch.Ref(""));
  scratch.Apply({}, flush.bytes());
  scratch.SweepDetached();
  size_t planned = 0;
  RdbImport import(scratch, {}, [&](WriteBatch& batch) -> Result<void> {
    planned += MemoryFor(scratch, batch);
    scratch.Apply({}, batch.bytes(), batch.positions());
    batch.Clear();
    return {};
  });
  if (!ReadDump(payload, import) || !import.Finish()) return {};
  const Entry* const entry = scratch.FindStored(0, scratch.Ref(""));
  const size_t held = entry == nullptr ? 0 : scratch.EntryBytes(*entry);
  return {static_cast<int64_t>(held), static_cast<int64_t>(planned - std::min(planned, held))};
}

RdbImport::RdbImport(const Keyspace& keys, const Options& options, Commit commit)
    : keys_(keys), options_(options), commit_(std::move(commit)) {}

Result<void> RdbImport::Aux(std::string_view name, std::string_view value) {
  int64_t db = 0;
  if (name == "repl-stream-db" && ParseInteger(value, db) && db >= 0 &&
      db <= std::numeric_limits<uint32_t>::max())
    report_.stream_db = static_cast<uint32_t>(db);
  return {};
}

/// Converts a deadline in the dump from wall-clock time to store time.
TimeMs RdbImport::OwnDeadline(TimeMs dumped) const {
  if (dumped == kNoDeadline) return kNoDeadline;
  return std::clamp(FromWall(dumped, options_.wall_offset_ms), options_.deadline_min, kDeadlineMax);
}

Result<void> RdbImport::Begin(const RdbKey& key) {
  if (key.db >= keys_.databases())
    return Fail(Code::kOutOfRange, "database {}, must be below {} (option databases)", key.db,
                keys_.databases());
  key_ = key;
  key_.deadline = OwnDeadline(key.deadline);
  expired_ = key_.deadline != kNoDeadline && key_.deadline <= options_.now;
  made_ = false;
  open_ = {};
  if (expired_) return {};
  ref_ = keys_.Ref(key.key);
  keys_.PrefetchBucket(key.db, ref_.position);  // Applying the batch will read this bucket.
  // Delete any existing key first, because the ops that load a collection only add elements.
  if (key.type != ValueType::kString) batch_.Delete(key.db, ref_);
  return {};
}

Result<void> RdbImport::String(std::string_view value) {
  if (expired_) return {};
  made_ = true;
  batch_.PutString(key_.db, ref_, value, key_.deadline);
  return CommitIfLarge();
}

Result<void> RdbImport::Part(OpKind kind, const OpElements& elements) {
  if (expired_) return {};
  made_ = true;
  batch_.PutElements(kind, key_.db, ref_, elements, open_);
  return CommitIfLarge();
}

Result<void> RdbImport::FieldWithDeadline(std::string_view field, std::string_view value,
                                          TimeMs deadline) {
  if (expired_) return {};
  deadline = OwnDeadline(deadline);
  if (deadline <= options_.now) {
    ++report_.expired_fields;
    return {};
  }
  if (timed_.size_bytes() + timed_.size() * sizeof(TimeMs) >= kTimedBytesMax) {
    AddTimedFields(kNoDeadline);
    TRY_VOID(CommitIfLarge());
  }
  timed_.Add({field, value, deadline});
  return {};
}

// Setting a field deadline that has already passed may delete the whole hash. The key's deadline is
// therefore set after the last fields are stored, but before their own deadlines are set.
void RdbImport::AddTimedFields(TimeMs key_deadline) {
  TypeOf(key_.type).Put(key_.db, ref_, timed_.View(), key_deadline, batch_);
  timed_.Clear();
}

Result<void> RdbImport::End() {
  if (expired_) {
    ++report_.expired_keys;
    return {};
  }
  if (!made_ && timed_.size() == 0) return {};  // All fields of the hash have expired.
  ++report_.keys;
  if (timed_.size() > 0)
    AddTimedFields(key_.deadline);
  else if (key_.type != ValueType::kString && key_.deadline != kNoDeadline)
    batch_.SetDeadline(key_.db, ref_, key_.deadline);
  return CommitIfLarge();
}

Result<void> RdbImport::Other(const RdbKey& key, std::string_view type) {
  if (options_.refuse_other_types)
    return Fail(Code::kUnavailable, "key {} of database {} is a {}, a type that is not supported",
                RedactedKey(key.key), key.db, type);
  if (options_.left_out)
    options_.left_out(
        {.db = key.db, .key = key.key, .type = key.type, .deadline = OwnDeadline(key.deadline)});
  ++report_.other_keys;
  ++report_.other_types[type];
  if (report_.others.size() < kListedMax)
    report_.others.push_back({key.db, std::string(key.key), type});
  return {};
}

Result<void> RdbImport::CommitIfLarge() {
  return batch_.bytes().size() < options_.batch_bytes_max ? Result<void>() : Finish();
}

Result<void> RdbImport::Finish() {
  open_ = {};
  return batch_.empty() ? Result<void>() : commit_(batch_);
}

}  // namespace cloakroom
