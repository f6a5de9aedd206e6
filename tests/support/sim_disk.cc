#include "tests/support/sim_disk.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include "store/base/check.h"
#include "store/env/disk_path.h"
#include "tests/support/sim_file.h"

namespace cloakroom {
namespace {

bool IsRoot(const std::string& path) { return path == "/" || path == "."; }

tl::unexpected<Error> Missing(const char* verb, const std::string& path) {
  return Fail(Code::kNotFound, "cannot {} {}: No such file or directory", verb, path);
}

}  // namespace

void SimDisk::Begin(std::function<void()> end, std::function<void()> kill, uint8_t kinds) {
  int64_t due_us = clock_.MonotonicUs();
  if (Chance(faults.slow)) {
    due_us += static_cast<int64_t>(random_.Below(static_cast<uint64_t>(faults.slow_ms) * 1000));
    ++counts_.slow;
  }
  calls_.push_back(
      {next_number_++, due_us, random_.Next(), kinds, std::move(end), std::move(kill)});
}

bool SimDisk::Poll() {
  const int64_t now_us = clock_.MonotonicUs();
  const auto later = std::stable_partition(calls_.begin(), calls_.end(), [&](const Call& call) {
    return call.due_us + ((call.kinds & stalled) != 0 ? stall_ms * 1000 : 0) <= now_us;
  });
  std::vector<Call> due(std::move_iterator(calls_.begin()), std::move_iterator(later));
  calls_.erase(calls_.begin(), later);
  std::sort(due.begin(), due.end(), [](const Call& a, const Call& b) {
    return a.due_us != b.due_us ? a.due_us < b.due_us : a.tie < b.tie;
  });
  uint64_t newest = 0;
  for (const Call& call : due) {
    if (call.number < newest) ++counts_.overtaken;
    newest = std::max(newest, call.number);
  }
  for (const Call& call : due) call.end();
  return !due.empty();
}

void SimDisk::KillProcess() {
  for (const Call& call : std::exchange(calls_, {})) call.kill();
}

Result<void> SimDisk::UsePower() {
  if (power_left == UINT64_MAX) return {};
  if (power_left == 0) return Fail(Code::kIo, "the power is off");
  --power_left;
  return {};
}

void SimDisk::Crash() {
  KillProcess();
  power_left = UINT64_MAX;
  // A journaling file system keeps the order of these changes, over all directories.
  const size_t kept = random_.Below(changes_.size() + 1);
  counts_.lost_names += changes_.size() - kept;
  for (size_t i = 0; i < kept; ++i) ApplyTo(platter_names_, changes_[i]);
  changes_.clear();
  std::erase_if(platter_names_, [this](const auto& entry) {
    const std::string directory = DirectoryOf(entry.first);
    return !IsRoot(directory) && !platter_names_.contains(directory);
  });
  names_ = platter_names_;
  uint64_t newest = 0;
  for (const auto& [path, inode] : names_)
    if (inode) newest = std::max(newest, inode->newest_write);
  for (auto& [path, inode] : names_)
    if (inode) inode->Crash(random_, inode->newest_write == newest, counts_);
}

SimDisk::Files SimDisk::Copy() const {
  Files files;
  for (const auto& [path, inode] : names_)
    files[path] = inode ? std::optional(inode->live()) : std::nullopt;
  return files;
}

void SimDisk::Replace(const Files& files) {
  CHECK(calls_.empty());
  names_.clear();
  changes_.clear();
  for (const auto& [path, bytes] : files) {
    InodePtr& inode = names_[path];
    if (!bytes) continue;
    inode = std::make_shared<SimInode>();
    inode->Write(0, *bytes);
    inode->EndSync(inode->BeginSync(), true);
  }
  platter_names_ = names_;
}

void SimDisk::FlipBit(const std::string& path, uint64_t bit) {
  CHECK(bit / 8 < Contents(path).size());
  names_.at(path)->FlipBit(bit);
  ++counts_.flipped;
}

uint64_t SimDisk::HeldBytes(const SimInode& inode) const {
  const uint64_t bytes = std::max<uint64_t>(inode.reserved(), inode.live().size());
  return (bytes + block_bytes - 1) / block_bytes * block_bytes;
}

uint64_t SimDisk::UsedBytes() const {
  uint64_t used = 0;
  for (const auto& [path, inode] : names_)
    if (inode) used += HeldBytes(*inode);
  return used;
}

uint64_t SimDisk::FreeBytes() const {
  const uint64_t size = std::min(capacity_bytes, uint64_t{1} << 50);
  return size - std::min(size, UsedBytes());
}

const std::string& SimDisk::Contents(const std::string& path) const {
  const auto found = names_.find(path);
  CHECK(found != names_.end() && found->second);
  return found->second->live();
}

// Names

bool SimDisk::IsDirectory(const std::string& path) const {
  if (IsRoot(path)) return true;
  const auto found = names_.find(path);
  return found != names_.end() && !found->second;
}

void SimDisk::ApplyTo(Names& names, const NameChange& change) {
  if (!change.from.empty()) names.erase(change.from);
  if (!change.to.empty()) names[change.to] = change.inode;
  if (change.exchanged) names[change.from] = change.exchanged;
}

void SimDisk::Change(NameChange change) {
  ApplyTo(names_, change);
  changes_.push_back(std::move(change));
}

Result<DiskFilePtr> SimDisk::OpenNow(const std::string& path, Mode mode) {
  FinishChangesOf(path);
  return OpenFile(path, mode);
}

Result<DiskFilePtr> SimDisk::OpenFile(const std::string& path, Mode mode) {
  const auto found = names_.find(path);
  InodePtr inode = found == names_.end() ? nullptr : found->second;
  if (Creates(mode)) {
    TRY_VOID(UsePower());
  }
  if (inode == nullptr) {
    if (!Creates(mode) || !IsDirectory(DirectoryOf(path))) return Missing("open", path);
    inode = std::make_shared<SimInode>();
    Change({.directory = DirectoryOf(path), .from = "", .to = path, .inode = inode});
  } else if (Creates(mode)) {
    inode->Truncate(0);
  }
  return DiskFilePtr(new SimFile(*this, path, std::move(inode), mode));
}

Result<void> SimDisk::RenameNow(const std::string& from, const std::string& to) {
  FinishChangesOf(from);
  FinishChangesOf(to);
  return RenameFile(from, to);
}

Result<void> SimDisk::RenameFile(const std::string& from, const std::string& to) {
  TRY_VOID(UsePower());
  const auto found = names_.find(from);
  if (found == names_.end() || !IsDirectory(DirectoryOf(to))) return Missing("rename", from);
  Change({.directory = DirectoryOf(to), .from = from, .to = to, .inode = found->second});
  return {};
}

Result<void> SimDisk::ExchangeNow(const std::string& one, const std::string& other) {
  FinishChangesOf(one);
  FinishChangesOf(other);
  TRY_VOID(UsePower());
  if (!names_.contains(one) || !names_.contains(other)) return Missing("exchange", one);
  Change({DirectoryOf(other), one, other, names_.at(one), names_.at(other)});
  return {};
}

Result<void> SimDisk::RemoveNow(const std::string& path) {
  FinishChangesOf(path);
  return RemoveFile(path);
}

Result<void> SimDisk::RemoveFile(const std::string& path) {
  TRY_VOID(UsePower());
  const auto found = names_.find(path);
  if (found == names_.end() || !found->second) return Missing("remove", path);
  Change({.directory = DirectoryOf(path), .from = path, .to = "", .inode = nullptr});
  return {};
}

Result<void> SimDisk::SyncDirectoryNow(const std::string& directory) {
  TRY_VOID(UsePower());
  if (!IsDirectory(directory)) return Missing("open", directory);
  std::erase_if(changes_, [this, &directory](const NameChange& change) {
    if (change.directory != directory) return false;
    ApplyTo(platter_names_, change);
    return true;
  });
  return {};
}

Result<void> SimDisk::MakeDirectoryNow(const std::string& directory) {
  TRY_VOID(UsePower());
  if (IsDirectory(directory)) return {};
  if (!IsDirectory(DirectoryOf(directory))) return Missing("make", directory);
  Change({.directory = DirectoryOf(directory), .from = "", .to = directory, .inode = nullptr});
  return {};
}

Result<std::vector<std::string>> SimDisk::ListNow(const std::string& directory) {
  for (const auto& later : later_)
    if (DirectoryOf(later->from) == directory || DirectoryOf(later->to) == directory)
      later->Finish();
  if (!IsDirectory(directory)) return Missing("list", directory);
  std::vector<std::string> names;
  for (const auto& [path, inode] : names_)
    if (inode && DirectoryOf(path) == directory) names.push_back(path.substr(path.rfind('/') + 1));
  return names;
}

template <typename Make, typename Callback>
void SimDisk::BeginChange(const std::string& from, const std::string& to, Make make,
                          Callback done) {
  FinishChangesOf(from);
  FinishChangesOf(to);
  const auto result = std::make_shared<std::optional<std::invoke_result_t<Make&>>>();
  const auto later = std::make_shared<Later>(
      Later{from, to, [result, make = std::move(make)]() mutable { result->emplace(make()); }});
  later_.push_back(later);
  Begin(
      [this, later, result, done = std::move(done)] {
        later->Finish();
        std::erase(later_, later);
        done(std::move(**result));
      },
      [this, later] {
        if (Chance(500)) later->Finish();
        std::erase(later_, later);
      });
}

void SimDisk::FinishChangesOf(const std::string& path) {
  for (const auto& later : later_)
    if (!path.empty() && (later->from == path || later->to == path)) later->Finish();
}

void SimDisk::Open(std::string path, Mode mode, OpenDone done) {
  const auto open = [this, path, mode] { return OpenFile(path, mode); };
  if (Creates(mode)) return BeginChange(path, "", open, std::move(done));
  FinishChangesOf(path);
  Begin([open, done = std::move(done)] { done(open()); }, [] {});
}

void SimDisk::Rename(std::string from, std::string to, Done done) {
  BeginChange(
      from, to, [this, from, to] { return RenameFile(from, to); }, std::move(done));
}

void SimDisk::Remove(std::string path, Done done) {
  BeginChange(
      path, "", [this, path] { return RemoveFile(path); }, std::move(done));
}

void SimDisk::SyncDirectory(std::string directory, Done done) {
  Begin([this, directory, done = std::move(done)] { done(SyncDirectoryNow(directory)); },
        [this, directory] {
          if (Chance(500)) std::ignore = SyncDirectoryNow(directory);
        },
        kSyncs);
}

void SimDisk::MeasureFree(std::string /*directory*/, MeasureDone done) {
  // The kernel answers from memory, so this is never slow.
  calls_.push_back({next_number_++, clock_.MonotonicUs(), 0, kOthers,
                    [this, done = std::move(done)] { done(FreeBytes()); }, [] {}});
}

// Contents

Result<void> SimDisk::WriteTo(SimInode& inode, const std::string& path, uint64_t offset,
                              std::string_view bytes) {
  inode.newest_write = ++writes_;
  const uint64_t held = HeldBytes(inode);
  const uint64_t used = UsedBytes();
  const uint64_t end_max = held + (capacity_bytes > used ? capacity_bytes - used : 0);
  if (capacity_bytes == UINT64_MAX || offset + bytes.size() <= end_max || bytes.empty()) {
    inode.Write(offset, bytes);
    return {};
  }
  if (offset < end_max)
    inode.Write(offset, bytes.substr(0, SimInode::WholeSectors(offset, end_max - offset)));
  ++counts_.full;
  return Fail(Code::kNoSpace, "cannot write to {}: No space left on device", path);
}

Result<void> SimDisk::AllocateTo(SimInode& inode, const std::string& path, uint64_t end) {
  if (!reserves) return Fail(Code::kUnavailable, "{}: space cannot be reserved", path);
  const uint64_t held = HeldBytes(inode);
  const uint64_t used = UsedBytes();
  if (end > held && capacity_bytes != UINT64_MAX && used + (end - held) > capacity_bytes) {
    ++counts_.full;
    return Fail(Code::kNoSpace, "cannot reserve space for {}: No space left on device", path);
  }
  inode.Allocate(end);
  return {};
}

Result<void> SimDisk::EndSync(SimInode& inode, const std::string& path,
                              const SimInode::Snapshot& snapshot, bool may_fail) {
  const bool good = !may_fail || !Chance(faults.sync_fails);
  inode.EndSync(snapshot, good);
  if (good) return {};
  ++counts_.failed_syncs;
  return Fail(Code::kSyncFailed, "cannot sync {}: Input/output error", path);
}

}  // namespace cloakroom
