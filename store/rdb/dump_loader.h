#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/rdb/rdb_import.h"
#include "store/rdb/rdb_reader.h"
#include "store/snapshot/state_import.h"

namespace cloakroom {

/// Imports a Redis server RDB file at startup.
class DumpLoader final : public StateImport {
 public:
  struct Options {
    std::string path;
    TimeMs now = 0;                 // keys that expired by this time are skipped
    TimeMs wall_offset_ms = 0;      // see RdbImport::Options
    bool skip_other_types = false;  // skip unsupported data instead of failing
  };
  /// For `keys` and `commit` see RdbImport.
  DumpLoader(Disk& disk, const Keyspace& keys, Options options, RdbImport::Commit commit);
  DumpLoader(const DumpLoader&) = delete;
  DumpLoader& operator=(const DumpLoader&) = delete;

  // StateImport
  [[nodiscard]] Result<void> Open() override;
  ///   errors  see RdbReader and RdbImport; the message includes the path
  ///           kInvalid  the file holds unsupported key types, functions or module data
  [[nodiscard]] Result<bool> Step(uint64_t bytes) override;
  [[nodiscard]] Progress progress() const override {
    return {read_bytes_, size_bytes_, import_.report().keys, import_.report().expired_keys};
  }

 private:
  [[nodiscard]] Result<bool> Read(uint64_t bytes);
  [[nodiscard]] Result<void> LeaveOut(std::string_view found, std::string_view what) const;
  [[nodiscard]] Result<void> CheckKeys() const;
  [[nodiscard]] Result<void> CheckFunctions() const;

  Disk& disk_;
  const Options options_;
  RdbImport import_;
  RdbReader reader_;
  DiskFilePtr file_;
  std::string piece_;
  uint64_t read_bytes_ = 0;
  uint64_t size_bytes_ = 0;
};

}  // namespace cloakroom
