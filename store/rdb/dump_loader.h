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

/// Reads a dump file of Redis.
class DumpLoader final : public StateImport {
 public:
  struct Options {
    std::string path;
    TimeMs now = 0;                 // keys that had ended by then are left out
    TimeMs ahead_ms = 0;            // see RdbImport::Options
    bool skip_other_types = false;  // leave out what has no use here; false: refuse the file
  };
  /// For `keys` and `commit` see RdbImport.
  DumpLoader(Disk& disk, const Keyspace& keys, Options options, RdbImport::Commit commit);
  DumpLoader(const DumpLoader&) = delete;
  DumpLoader& operator=(const DumpLoader&) = delete;

  // StateImport
  ///   errors  those of the disk
  [[nodiscard]] Result<void> Open() override;
  ///   errors  those of RdbReader and RdbImport, with the path
  ///           kInvalid  the file holds things that have no use here: keys of other types,
  ///                     deadlines of fields, functions, data of modules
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
