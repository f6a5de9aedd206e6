#include "store/rdb/dump_loader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/log.h"
#include "store/base/text/shown_text.h"

namespace cloakroom {

DumpLoader::DumpLoader(Disk& disk, const Keyspace& keys, Options options, RdbImport::Commit commit)
    : disk_(disk),
      options_(std::move(options)),
      import_(keys, {.now = options_.now, .wall_offset_ms = options_.wall_offset_ms},
              std::move(commit)),
      reader_(import_) {}

Result<void> DumpLoader::Open() {
  TRY(file_, disk_.OpenNow(options_.path, Disk::Mode::kRead));
  TRY(size_bytes_, file_->SizeNow());
  return {};
}

Result<bool> DumpLoader::Step(uint64_t bytes) {
  Result<bool> more = Read(bytes);
  if (!more) return Fail(more.error().code, "{}: {}", options_.path, more.error().message);
  return more;
}

Result<bool> DumpLoader::Read(uint64_t bytes) {
  piece_.resize(bytes);
  TRY(const size_t got, file_->ReadNow(read_bytes_, piece_));
  read_bytes_ += got;
  if (got > 0) {
    TRY_VOID(reader_.Feed(std::string_view(piece_).substr(0, got)));
    return true;
  }
  TRY_VOID(reader_.Finish());
  TRY_VOID(import_.Finish());
  TRY_VOID(CheckKeys());
  TRY_VOID(CheckFunctions());
  return false;
}

/// Rejects the unsupported data `found`. With skip_other_types, skips it and logs `what` instead.
Result<void> DumpLoader::LeaveOut(std::string_view found, std::string_view what) const {
  if (!options_.skip_other_types)
    return Fail(
        Code::kInvalid,
        "the RDB file holds {}. Nothing was imported; --import-other-types skip leaves them out",
        found);
  Log(LogLevel::kWarning, "Left out: {}", what);
  return {};
}

Result<void> DumpLoader::CheckKeys() const {
  const RdbImport::Report& report = import_.report();
  if (report.other_keys == 0) return {};
  const std::string others = DescribeOthers(report);
  return LeaveOut(fmt::format("keys of unsupported types: {}", others), others);
}

/// Rejects or skips functions and module data that do not belong to a key.
Result<void> DumpLoader::CheckFunctions() const {
  const RdbReader::Counters& counters = reader_.counters();
  if (counters.functions == 0 && counters.module_data == 0) return {};
  const std::string what =
      fmt::format("{} function libraries and {} module data entries (besides the keys)",
                  counters.functions, counters.module_data);
  return LeaveOut(fmt::format("{}, which are not supported", what), what);
}

}  // namespace cloakroom
