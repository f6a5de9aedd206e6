#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "store/env/disk.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"
#include "tests/support/sim_inode.h"

namespace cloakroom {

/// A disk in memory with the faults of a real one, which a seed determines. Operations end only in
/// Poll, in any order. Time comes from the manual clock.
class SimDisk final : public Disk {
 public:
  /// Chances in 1000 for each operation that does not block.
  struct Faults {
    uint32_t slow = 0;         // takes up to `slow_ms`
    uint32_t write_fails = 0;  // fails after a part
    uint32_t sync_fails = 0;   // fails, and the unwritten data is forgotten
    TimeMs slow_ms = 30;
  };
  /// Kinds of operations, as bits.
  enum Kind : uint8_t { kWrites = 1, kSyncs = 2, kOthers = 4, kAll = 7 };

  SimDisk(ManualClock& clock, uint64_t seed) : clock_(clock), random_(seed) {}
  ~SimDisk() override = default;

  // For the test.

  /// Ends the operations that are due. Returns whether there were any.
  bool Poll();
  /// The number of operations that are under way.
  [[nodiscard]] size_t UnderWay() const { return calls_.size(); }

  /// Kills the process (kill -9). Each operation under way takes effect or not, and a write perhaps
  /// in part. The kernel keeps what it has. No callback is called.
  void KillProcess();
  /// Turns the power off, too. Data that was not synced survives as a whole, in part, or not at
  /// all.
  void Crash();
  /// The names and bytes of all files as processes see them. A directory has no bytes.
  using Files = std::map<std::string, std::optional<std::string>>;
  [[nodiscard]] Files Copy() const;
  /// Replaces the disk by one with these files, all synced. The process must have ended.
  void Replace(const Files& files = {});
  /// Flips a bit of a file. The file must exist and have that bit.
  void FlipBit(const std::string& path, uint64_t bit);

  Faults faults;
  /// Operations of these kinds take `stall_ms` longer, until this is reset. Blocking calls cannot
  /// wait in a simulation, so blocking syncs are only counted.
  uint8_t stalled = 0;
  TimeMs stall_ms = kHangs;
  static constexpr TimeMs kHangs = INT32_MAX;
  uint64_t blocking_syncs = 0;
  /// Files whose bytes cannot be read, although they can be listed and opened.
  std::set<std::string> unreadable;
  /// How many more blocking changes take effect. Then the power is off, and every operation fails
  /// until Crash.
  uint64_t power_left = UINT64_MAX;
  /// The most that all files together can hold. Space that was reserved before can still be used.
  uint64_t capacity_bytes = UINT64_MAX;
  /// A file takes a whole number of blocks, and can grow to the end of its last one.
  uint64_t block_bytes = 1;
  /// Whether the file system can reserve space.
  bool reserves = true;

  [[nodiscard]] uint64_t UsedBytes() const;
  [[nodiscard]] uint64_t FreeBytes() const;
  [[nodiscard]] const SimDiskCounts& counts() const { return counts_; }
  /// The contents of a file as processes see them. The file must exist.
  [[nodiscard]] const std::string& Contents(const std::string& path) const;

  // Disk
  void Open(std::string path, Mode mode, OpenDone done) override;
  void Rename(std::string from, std::string to, Done done) override;
  void Remove(std::string path, Done done) override;
  void SyncDirectory(std::string directory, Done done) override;
  void MeasureFree(std::string directory, MeasureDone done) override;
  [[nodiscard]] Result<DiskFilePtr> OpenNow(const std::string& path, Mode mode) override;
  [[nodiscard]] Result<void> RenameNow(const std::string& from, const std::string& to) override;
  [[nodiscard]] Result<void> ExchangeNow(const std::string& one, const std::string& other) override;
  [[nodiscard]] Result<void> RemoveNow(const std::string& path) override;
  [[nodiscard]] Result<void> SyncDirectoryNow(const std::string& directory) override;
  [[nodiscard]] Result<void> MakeDirectoryNow(const std::string& directory) override;
  [[nodiscard]] Result<uint64_t> MeasureFreeNow(const std::string& /*directory*/) override {
    return FreeBytes();
  }
  [[nodiscard]] Result<std::vector<std::string>> ListNow(const std::string& directory) override;

 private:
  friend class SimFile;
  using InodePtr = std::shared_ptr<SimInode>;
  /// Files and directories by name. A directory has no inode.
  using Names = std::map<std::string, InodePtr>;

  /// An operation under way.
  struct Call {
    uint64_t number;
    int64_t due_us;
    uint64_t tie;
    uint8_t kinds;
    std::function<void()> end;   // takes effect and calls back
    std::function<void()> kill;  // may take effect, and does not call back
  };
  /// A change of names after which the directory was not synced.
  struct NameChange {
    std::string directory;
    std::string from;  // the name that is removed, or empty
    std::string to;    // the name that is added, or empty
    InodePtr inode;
    InodePtr exchanged = nullptr;  // what `from` names afterwards
  };

  /// A change of names that was asked for. It takes effect in Poll, or when a later call concerns
  /// one of its names.
  struct Later {
    std::string from;
    std::string to;              // empty: there is only one name
    std::function<void()> make;  // nullptr: it has taken effect
    void Finish() {
      if (make) std::exchange(make, nullptr)();
    }
  };

  void Begin(std::function<void()> end, std::function<void()> kill, uint8_t kinds = kOthers);
  template <typename Make, typename Callback>
  void BeginChange(const std::string& from, const std::string& to, Make make, Callback done);
  void FinishChangesOf(const std::string& path);
  [[nodiscard]] bool Chance(uint32_t in_1000) { return random_.Below(1000) < in_1000; }
  [[nodiscard]] Result<DiskFilePtr> OpenFile(const std::string& path, Mode mode);
  [[nodiscard]] Result<void> RenameFile(const std::string& from, const std::string& to);
  [[nodiscard]] Result<void> RemoveFile(const std::string& path);
  void Change(NameChange change);
  static void ApplyTo(Names& names, const NameChange& change);
  [[nodiscard]] uint64_t HeldBytes(const SimInode& inode) const;
  [[nodiscard]] bool IsDirectory(const std::string& path) const;
  /// Counts a blocking change against power_left. Fails if the power is off.
  [[nodiscard]] Result<void> UsePower();
  /// Writes as much as the disk has room for. Fails if that is not everything.
  [[nodiscard]] Result<void> WriteTo(SimInode& inode, const std::string& path, uint64_t offset,
                                     std::string_view bytes);
  [[nodiscard]] Result<void> AllocateTo(SimInode& inode, const std::string& path, uint64_t end);
  [[nodiscard]] Result<void> EndSync(SimInode& inode, const std::string& path,
                                     const SimInode::Snapshot& snapshot, bool may_fail);

  ManualClock& clock_;
  SeededRandom random_;
  SimDiskCounts counts_;
  std::vector<Call> calls_;
  uint64_t next_number_ = 0;
  uint64_t writes_ = 0;
  Names names_;
  Names platter_names_;
  std::vector<NameChange> changes_;
  std::vector<std::shared_ptr<Later>> later_;  // oldest first
};

}  // namespace cloakroom
