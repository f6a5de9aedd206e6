#pragma once

#include <memory>
#include <string>
#include <vector>

#include "store/env/disk.h"
#include "store/uv/uv_loop.h"

namespace cloakroom {

/// Implements Disk on libuv's pool of four threads. Further operations queue in order. Each one
/// costs the loop a few microseconds of CPU for the two wake-ups.
class UvDisk final : public Disk {
 public:
  explicit UvDisk(UvLoop& loop);
  /// Operations in progress still finish, but their `done` is not called.
  ~UvDisk() override;
  UvDisk(const UvDisk&) = delete;
  UvDisk& operator=(const UvDisk&) = delete;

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
  void CopyPermissionsNow(const std::string& path, const std::string& model) override;
  [[nodiscard]] Result<void> MakeDirectoryNow(const std::string& directory) override;
  [[nodiscard]] Result<uint64_t> MeasureFreeNow(const std::string& directory) override;
  [[nodiscard]] Result<std::vector<std::string>> ListNow(const std::string& directory) override;

 private:
  struct Calls;
  struct NameChange;
  template <typename Work, typename Callback>
  void SubmitChange(std::string from, std::string to, Work work, Callback done);
  void FinishChangesOf(const std::string& path);

  uv_loop_t* loop_;
  Calls* calls_;  // deletes itself after the last call has ended
  std::vector<std::shared_ptr<NameChange>> changes_;  // pending, oldest first
};

}  // namespace cloakroom
