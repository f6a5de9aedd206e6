#include "redis_compat/migrate/aof_loader.h"

#include <algorithm>
#include <utility>

#include "redis_compat/migrate/aof_files.h"
#include "redis_compat/migrate/aof_tail.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr size_t kSweepUnits = 4096;  // how many dead entries to free after each import step
constexpr size_t kTouchUnits = 4096;  // how many imported keys to visit per step
constexpr uint64_t kFirstBytes = 6;   // enough bytes to tell an RDB file from commands
// An incomplete command is searched for further commands in pieces of this size. They overlap, so
// that each command's name is whole in one of them.
constexpr uint64_t kTailBytesMax = uint64_t{16} << 20;
constexpr uint64_t kTailOverlapBytes = 256;

constexpr std::string_view kWhatToDo =
    ". Nothing was changed. Run redis-check-aof for details, or with --fix to truncate the file "
    "there (make a copy first). Or load an RDB file with --import-rdb";

bool BeginsDump(std::string_view bytes) {
  return bytes.starts_with("REDIS") || bytes.starts_with("VALKEY");
}

size_t CountKeys(const Keyspace& keys) {
  size_t count = 0;
  keys.ForEachDatabase([&](uint32_t db) { count += keys.Size(db); });
  return count;
}

}  // namespace

AofLoader::AofLoader(Disk& disk, Shard& shard, Dispatcher& dispatcher, Options options)
    : disk_(disk), shard_(shard), dispatcher_(dispatcher), options_(std::move(options)) {}
AofLoader::~AofLoader() = default;

Result<void> AofLoader::Open() {
  TRY(const AofFiles files, ListAof(disk_, options_.path));
  for (const std::string& path : files.parts) {
    Part part;
    part.path = path;
    TRY(part.file, disk_.OpenNow(path, Disk::Mode::kRead));
    TRY(part.size_bytes, part.file->SizeNow());
    progress_.size_bytes += part.size_bytes;
    parts_.push_back(std::move(part));
  }
  target_ = std::make_unique<ShardTarget>(
      shard_, dispatcher_, ShardTarget::Options{.refuse_unsupported = !options_.skip_other_types});
  return {};
}

Result<bool> AofLoader::Step(uint64_t bytes) {
  if (target_ == nullptr) {
    if (SweepExpired() || TouchKeys()) return true;
    dispatcher_.executor().ResetStats();  // imported commands must not count in the statistics
    return false;
  }
  if (const Result<void> done = Read(bytes); !done)
    return Fail(done.error().code, "{}: {}{}", parts_[at_].path, done.error().message,
                done.error().code == Code::kInvalid ? kWhatToDo : "");
  // Deleted values are freed during the import, so that they do not fill memory.
  static_cast<void>(shard_.keys().Sweep(shard_.newest().time_ms, kSweepUnits));
  if (at_ < parts_.size()) return true;
  if (const uint64_t commands = target_->skipped().commands; commands > 0)
    Log(LogLevel::kWarning, "Skipped {} unsupported commands in total", commands);
  target_.reset();  // destroying the import target lets the shard's clock advance again
  return true;
}

/// Reads and imports up to `bytes` of the current part.
Result<void> AofLoader::Read(uint64_t bytes) {
  const Part& part = parts_[at_];
  if (stream_ == nullptr)
    stream_ = std::make_unique<CommandStream>(
        *target_, [] {}, CommandStream::Source::kFile);
  const size_t before = input_.size();
  input_.resize(before + std::min(std::max(bytes, kFirstBytes), part.size_bytes - read_));
  TRY(const size_t got, part.file->ReadNow(read_, std::span(input_).subspan(before)));
  if (got < input_.size() - before)
    return Fail(Code::kIo, "it has become shorter while it was read: {} bytes, not {}", read_ + got,
                part.size_bytes);
  if (read_ == 0 && BeginsDump(input_))
    dump_ = std::make_unique<SyncPayload>(DumpFrame{}, *target_, !options_.skip_other_types);
  read_ += got;
  progress_.read_bytes += got;
  TRY_VOID(Feed());
  return AtEnd() ? EndPart() : Result<void>();
}

Result<void> AofLoader::Feed() {
  std::string_view input = input_;
  if (dump_ != nullptr) TRY_VOID(FeedDump(input));
  for (bool starved = input.empty(); !starved;) {
    const Result<size_t> used = stream_->Feed(input, starved);
    if (!used)
      return Fail(used.error().code, "offset {}: {}", stream_->position(), used.error().message);
    input.remove_prefix(*used);
  }
  input_.erase(0, input_.size() - input.size());
  return {};
}

Result<void> AofLoader::FeedDump(std::string_view& input) {
  TRY(const size_t used, dump_->Feed(input));
  input.remove_prefix(used);
  if (!dump_->done()) return {};
  target_->EndFullSync(dump_->report());
  stream_->Begin(dump_->read_bytes(), 0);
  dump_.reset();
  return {};
}

/// Whether the current file has been read to its end, or is too short to complete the current
/// command.
bool AofLoader::AtEnd() const {
  const uint64_t size_bytes = parts_[at_].size_bytes;
  return read_ == size_bytes || stream_->position() + stream_->BytesNeeded() > size_bytes;
}

Result<void> AofLoader::EndPart() {
  const Part& part = parts_[at_];
  if (dump_ != nullptr)
    return Fail(Code::kInvalid,
                "offset 0: the dump that starts here does not end within the {} bytes of the file",
                part.size_bytes);
  if (stream_->applied() < part.size_bytes) TRY_VOID(JudgeTail());
  progress_.read_bytes += part.size_bytes - read_;
  stream_.reset();
  std::string().swap(input_);
  read_ = 0;
  ++at_;
  return {};
}

/// Checks the bytes after the last complete command or transaction. The last file may end in a
/// truncated write. In any other file, leftover bytes mean corruption.
Result<void> AofLoader::JudgeTail() {
  const Part& part = parts_[at_];
  const uint64_t from = stream_->applied();
  const uint64_t command = stream_->position();
  const std::string_view what = command == from ? "command" : "transaction";
  if (at_ + 1 < parts_.size())
    return Fail(
        Code::kInvalid,
        "offset {}: the {} that starts here is incomplete, and only the last file may be truncated",
        from, what);
  for (uint64_t at = command; at < part.size_bytes; at += kTailBytesMax - kTailOverlapBytes) {
    std::string tail(std::min(part.size_bytes - at, kTailBytesMax), '\0');
    TRY(const size_t got, part.file->ReadNow(at, tail));
    if (EndsInCommands(std::string_view(tail).substr(0, got)))
      return Fail(Code::kInvalid,
                  "offset {}: the command that begins here is damaged: others follow", command);
  }
  if (options_.refuse_torn_end)
    return Fail(Code::kInvalid,
                "offset {}: the {} that starts here is incomplete; option aof-load-truncated yes "
                "leaves it out",
                from, what);
  Log(LogLevel::kWarning,
      "{} ends in the middle of a {}: ignoring the last {} of its {} bytes, starting at offset {}",
      part.path, what, part.size_bytes - from, part.size_bytes, from);
  return {};
}

/// Frees up to about kSweepUnits expired entries. Returns whether there are more.
bool AofLoader::SweepExpired() {
  shard_.BeginIteration();
  const bool more = !shard_.Sweep(kSweepUnits);
  progress_.keys = CountKeys(shard_.keys());
  progress_.expired_keys = shard_.keys().counters().expired_keys;
  return more;
}

/// Sets the access clocks of a slice of the keys to now, because the file does not say when keys
/// were used. Returns whether there are more keys.
bool AofLoader::TouchKeys() {
  const Keyspace& keys = std::as_const(shard_).keys();
  const uint32_t clock = keys.access_clock().Fresh(shard_.now());
  for (size_t i = 0; i < kTouchUnits && touched_db_ < keys.databases(); ++i) {
    touched_cursor_ = keys.Scan(touched_db_, touched_cursor_, shard_.now(),
                                [clock](const Entry& entry) { entry.set_clock(clock); });
    if (touched_cursor_ == 0) ++touched_db_;
  }
  return touched_db_ < keys.databases();
}

}  // namespace cloakroom
