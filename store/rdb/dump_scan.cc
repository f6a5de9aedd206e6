#include "store/rdb/dump_scan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/put.h"
#include "store/base/version.h"
#include "store/op/initial_policy.h"
#include "store/rdb/crc64.h"
#include "store/rdb/rdb_encode.h"
#include "store/rdb/rdb_format.h"
#include "store/rdb/rdb_session.h"
#include "store/rdb/rdb_stream.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

// Session keys and columns up to this size are written uncompressed, with a one-byte length. They
// are mostly random, so compression would be expensive and save little.
constexpr size_t kPlainBytesMax = 63;

void AppendString(std::string& out, std::string_view text) {
  if (text.size() > kPlainBytesMax) return AppendRdbString(out, text);
  out += static_cast<char>(text.size());
  out += text;
}

void AppendColumn(std::string& out, std::string_view name, std::string_view value) {
  if (std::max(name.size(), value.size()) > kPlainBytesMax) {
    AppendString(out, name);
    return AppendString(out, value);
  }
  char bytes[2 * (1 + kPlainBytesMax)];
  char* at = bytes;
  *at = static_cast<char>(name.size());
  at = PutBytes(at + 1, name);
  *at = static_cast<char>(value.size());
  out += std::string_view(bytes, PutBytes(at + 1, value));
}

void AppendOpcode(std::string& out, RdbOpcode opcode) { out += static_cast<char>(opcode); }

void AppendAux(std::string& out, std::string_view name, std::string_view value) {
  AppendOpcode(out, RdbOpcode::kAux);
  AppendRdbString(out, name);
  AppendRdbLength(out, value.size());
  out += value;
}

void AppendSelect(std::string& out, uint32_t db) {
  AppendOpcode(out, RdbOpcode::kSelectDb);
  AppendRdbLength(out, db);
}

bool IsLikeSessionName(std::string_view key) {
  static const std::string kName = RdbSessionKey(SessionKey());
  const size_t prefix = kName.find(':') + 1;
  return key.size() == kName.size() && key.starts_with(std::string_view(kName).substr(0, prefix));
}

}  // namespace

DumpScan::DumpScan(Keyspace& keys, const SnapshotHeader& header, const Options& options)
    : keys_(keys),
      options_(options),
      time_(header.time_ms),
      snapshot_(
          std::make_unique<SnapshotEncoder>(keys, header, /*origin=*/"", options.zstd_level)) {
  std::string& head = out_.Tail();
  head = fmt::format("REDIS{:04}", kRdbVersionWritten);
  if (keys.AnyFieldHasDeadline(time_)) {
    const bool for_valkey = options.dialect == RdbDialect::kValkey;
    const uint16_t version = RdbVersionForFieldDeadlines(options.dialect);
    head = for_valkey ? fmt::format("VALKEY{:03}", version) : fmt::format("REDIS{:04}", version);
    timed_ = options.dialect;
  }
  AppendAux(head, "redis-ver", options.redis_version);
  AppendAux(head, "redis-bits", "64");
  AppendAux(head, "ctime", std::to_string(options.wall_ms / 1000));
  AppendAux(head, "aof-base", "0");
  if (!options.is_export) AppendAux(head, kDumpMakerField, kCloakroomVersion);
  CaptureSink* sink = this;
  if (const SlotSet* const own = keys.sessions().own_slots()) {
    filter_ = std::make_unique<SlotFilter>(*own, *sink);
    sink = filter_.get();
  }
  capture_ = std::make_unique<KeyspaceCapture>(keys, header.time_ms, *sink);
  if ((!has_sessions_ && !keys.HasRows()) || options.is_export) snapshot_.reset();
  AddSnapshot();  // The embedded snapshot's header precedes the first key.
}

void DumpScan::Step(size_t units) {
  if (scanned()) return;
  stepping_ = true;
  const bool done = capture_->Step(units);
  stepping_ = false;
  if (done && snapshot_ != nullptr) snapshot_->Finish();
  AddSnapshot();
  if (!done) return;
  // Invariant: each value has as many parts as its header declares.
  // Why: a reader would otherwise misjudge where the next key starts.
  CHECK(large_.empty());
  capture_.reset();
  snapshot_.reset();
  AppendOpcode(out_.Tail(), RdbOpcode::kEof);
}

std::string DumpScan::Take() {
  std::string bytes = out_.Take();
  checksum_ = Crc64(checksum_, bytes);
  if (scanned() && pending_bytes() == 0 && !std::exchange(sealed_, true))
    AppendInt(out_.Tail(), checksum_);
  return bytes;
}

Result<void> DumpScan::WriteAll(FunctionRef<Result<void>(std::string_view piece)> write) {
  constexpr size_t kUnitsAtOnce = 16;
  while (!scanned() || pending_bytes() > 0) {
    if (scanned() || pending_bytes() >= BytePieces::kPieceBytes)
      TRY_VOID(write(Take()));
    else
      Step(kUnitsAtOnce);
  }
  return {};
}

size_t DumpScan::MemoryBytes() const {
  return out_.size() + held_.size() + part_.capacity() + large_bytes_ +
         session_names_.memory_bytes() + (snapshot_ == nullptr ? 0 : snapshot_->memory_bytes()) +
         (capture_ == nullptr ? 0 : capture_->memory_bytes());
}

size_t DumpScan::WaitingBytes() const {
  const size_t waiting = pending_bytes() + held_.size() + large_bytes_ +
                         (snapshot_ == nullptr ? 0 : snapshot_->pending_bytes()) +
                         (capture_ == nullptr ? 0 : capture_->memory_bytes());
  // Each value is buffered twice: as a Redis key, and in the embedded snapshot.
  return waiting - std::min(waiting, 2 * largest_);
}

void DumpScan::AddSnapshot() {
  if (snapshot_ != nullptr && snapshot_->pending_bytes() > 0)
    AppendAux(Whole().Tail(), kDumpSnapshotField, snapshot_->Take());
}

// Writing sessions

void DumpScan::OnSerial(uint64_t serial) {
  snapshot_->OnSerial(serial);
  if (serial != 0) has_sessions_ = true;
}

// Namespace pointers stay valid until the capture ends, even after FLUSHALL.
void DumpScan::OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                           DatabaseBinding binding) {
  snapshot_->OnNamespace(id, name, policy, binding);
  namespaces_[id] = keys_.sessions().FindNamespace(name);
  if (name != kDefaultNamespace || policy == nullptr || !IsInitialPolicy(*policy) ||
      IsDecided(binding))
    has_sessions_ = true;
}

void DumpScan::OnSession(const CapturedSession& session) {
  if (snapshot_ != nullptr) snapshot_->OnSession(session);
  const std::string key = RdbSessionKey(SessionKey::FromBytes(session.view.key));
  const Position position = keys_.Ref(key).position;
  // Sessions that Step emits come after all keys, so their names need not be reserved against keys.
  if (stepping_ ? session_names_.Contains(position) : !session_names_.Insert(position)) {
    ++sessions_left_out_;
    return;
  }
  const Namespace& ns = *namespaces_.at(session.view.ns);
  CHECK(ns.names.get() == &session.names);
  uint64_t count = 0;
  part_.clear();
  ForEachColumn(session.view.ShownAt(time_), ns, options_.wall_offset_ms,
                [&](std::string_view name, std::string_view value) {
                  AppendColumn(part_, name, value);
                  ++count;
                });
  std::string& out = BeginWhole(0, kRdbHash, session.view.deadline());
  AppendString(out, key);
  AppendRdbLength(out, count);
  out += part_;
}

void DumpScan::OnTombstone(const SessionKey& key, TimeMs until) {
  if (snapshot_ != nullptr) snapshot_->OnTombstone(key, until);
}

void DumpScan::OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) {
  if (snapshot_ != nullptr) snapshot_->OnRotatedToken(key, until, rotated);
}

void DumpScan::OnEnded(std::string_view record) {
  if (snapshot_ != nullptr) snapshot_->OnEnded(record);
}

void DumpScan::OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) {
  if (snapshot_ != nullptr) snapshot_->OnUserRevoked(ns, user, at, until);
}

/// Whether a session was already exported as a hash named `key`. Redis rejects a file with
/// duplicate keys. The embedded snapshot keeps both the session and the key.
bool DumpScan::IsTaken(uint32_t db, std::string_view key) {
  return has_sessions_ && db == 0 && IsLikeSessionName(key) &&
         !session_names_.Insert(keys_.Ref(key).position);
}

// Writing plain keys

void DumpScan::AppendHead(std::string& out, uint8_t type, TimeMs deadline) const {
  if (deadline != kNoDeadline) {
    AppendOpcode(out, RdbOpcode::kDeadlineMs);
    AppendInt(out, RdbDeadline(deadline, options_.wall_offset_ms));
  }
  out += static_cast<char>(type);
}

std::string& DumpScan::BeginWhole(uint32_t db, uint8_t type, TimeMs deadline) {
  std::string& out = Whole().Tail();
  if (std::exchange(selected_, db) != db) AppendSelect(out, db);
  AppendHead(out, type, deadline);
  return out;
}

void DumpScan::OnEntry(uint32_t db, const Entry& entry) {
  if (snapshot_ != nullptr) snapshot_->OnEntry(db, entry);
  if (IsRowDb(db) || IsTaken(db, entry.key())) return;
  largest_ = std::max<size_t>(largest_, entry.value_size());
  const uint8_t type = RdbTypeOf(entry, time_, options_.dialect);
  std::string& out = BeginWhole(db, type, entry.deadline());
  AppendRdbString(out, entry.key());
  AppendRdbValue(out, entry, {.now = time_, .wall_offset_ms = options_.wall_offset_ms},
                 options_.dialect, options_.listpack_form);
  if (entry.type() == ValueType::kStream && DependsOnListpackForm(entry))
    version_dependent_streams_.emplace(db, entry.key());
}

void DumpScan::OnLarge(const LargeEntry& entry) {
  if (snapshot_ != nullptr) snapshot_->OnLarge(entry);
  if (IsRowDb(entry.db) || IsTaken(entry.db, entry.key)) return;
  Large& large = large_[entry.number];
  large.left = entry.size;
  large.key = {entry.db, std::string(entry.key)};
  std::string& head = large.bytes.Tail();
  AppendSelect(head, entry.db);
  if (entry.type == ValueType::kString) {
    largest_ = std::max<size_t>(largest_, entry.size);
    AppendHead(head, kRdbString, entry.deadline);
    AppendRdbString(head, entry.key);
    AppendRdbLength(head, entry.size);
  } else {
    RdbElements& elements =
        large.elements.emplace(entry.type, timed_, time_, options_.wall_offset_ms);
    AppendHead(head, elements.type(), entry.deadline);
    AppendRdbString(head, entry.key);
    elements.Begin(head, *entry.entry, entry.size, options_.listpack_form);
  }
  large_bytes_ += large.bytes.size();
}

void DumpScan::OnBytes(uint64_t number, std::string_view bytes) {
  if (snapshot_ != nullptr) snapshot_->OnBytes(number, bytes);
  AddPart(number, bytes.size(), bytes);
}

void DumpScan::OnElement(uint64_t number, ValueType type, const Element& element) {
  if (snapshot_ != nullptr) snapshot_->OnElement(number, type, element);
  const auto large = large_.find(number);
  if (large == large_.end()) return;  // The value is written only to the embedded snapshot.
  if (type == ValueType::kStream && DependsOnListpackForm(element))
    version_dependent_streams_.insert(large->second.key);
  part_.clear();
  large->second.elements->Append(part_, element);
  AddPart(number, 1, part_, large->second.elements->TakePieces());
}

/// Step emits large entries one at a time, so its current entry goes straight to the output. Large
/// entries that were captured early because of a write are buffered in memory.
void DumpScan::AddPart(uint64_t number, uint64_t units, std::string_view part,
                       std::vector<std::string> pieces) {
  const auto found = large_.find(number);
  if (found == large_.end()) return;  // The value is written only to the embedded snapshot.
  Large& large = found->second;
  if (!open_ && stepping_) {
    open_ = number;
    selected_.reset();
    large_bytes_ -= large.bytes.size();
    out_.Append(large.bytes);
  }
  const bool is_open = open_ == number;
  BytePieces& to = is_open ? out_ : large.bytes;
  const size_t before = to.size();
  to.Tail() += part;
  for (std::string& piece : pieces) to.Append(std::move(piece));
  if (!is_open) large_bytes_ += to.size() - before;
  large.size_bytes += to.size() - before;
  largest_ = std::max(largest_, large.size_bytes);
  large.left -= units;
  if (large.left > 0) return;
  if (is_open) {
    open_.reset();
    out_.Append(held_);
  } else {
    large_bytes_ -= large.bytes.size();
    Whole().Append(large.bytes);
  }
  selected_.reset();
  large_.erase(found);
}

}  // namespace cloakroom
