#include <cstddef>
#include <cstdint>
#include <string>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/crc32c.h"
#include "store/snapshot/snapshot_loader.h"
#include "store/snapshot/snapshot_writer.h"
#include "tests/support/keyspace_dump.h"
#include "tests/support/sim_disk.h"

// The input is a byte of flags, then an image. Flags 1 and 2 mend the checksums of the header and
// of the blocks, which no fuzzer guesses. Flag 4 mends the size in the end block.
namespace cloakroom {
namespace {

constexpr char kPath[] = "/images/one";

void Mend(std::string& image, unsigned flags) {
  if (image.size() < kSnapshotHeaderBytes) return;
  const std::string_view summed = std::string_view(image).substr(0, kSnapshotHeaderBytes - 4);
  if ((flags & 1) != 0) StoreInt(image.data() + summed.size(), Crc32c(summed));
  if ((flags & 2) == 0) return;
  uint64_t raw_bytes = 0;
  for (size_t at = kSnapshotHeaderBytes; at + kSnapshotBlockBytes <= image.size();) {
    const SnapshotBlock block = DecodeBlock(std::string_view(image).substr(at));
    const size_t size = kSnapshotBlockBytes + size_t{block.size_bytes};
    if (size > image.size() - at) return;
    if ((flags & 4) != 0 && block.form == BlockForm::kEnd &&
        block.size_bytes == SnapshotEnd::kBytes)
      StoreInt(image.data() + at + kSnapshotBlockBytes + 8, raw_bytes);
    raw_bytes += block.raw_bytes;
    const std::string_view whole = std::string_view(image).substr(at, size);
    StoreInt(image.data() + at, Crc32c(whole.substr(4), SnapshotSalt(image)));
    at += size;
  }
}

Result<SnapshotHeader> Load(Disk& disk, Keyspace& keys) {
  TRY(SnapshotLoader loader, SnapshotLoader::Open(disk, kPath));
  while (true) {
    TRY(const bool more, loader.Step(keys, 1000));
    if (!more) return loader.header();
  }
}

}  // namespace
}  // namespace cloakroom

// Whatever the file holds, reading ends. The loaded keyspace is consistent and can be swept. An
// image of it loads as the same keyspace.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  if (size < 1) return 0;
  std::string image(reinterpret_cast<const char*>(data) + 1, size - 1);
  Mend(image, data[0]);
  ManualClock clock;
  SimDisk disk(clock, 1);
  CHECK(disk.MakeDirectoryNow("/images").has_value());
  CHECK((*disk.OpenNow(kPath, Disk::Mode::kCreate))->WriteNow(0, image).has_value());
  const Result<SnapshotInfo> checked = CheckSnapshot(disk, kPath);
  Keyspace keys(16, 7);
  const Result<SnapshotHeader> header = Load(disk, keys);
  if (!header) return 0;
  CHECK(checked.has_value());
  const TimeMs now = header->time_ms;
  const KeyspaceDump dump = DumpKeyspace(keys, now);
  CHECK(keys.sessions().Inconsistencies().empty());
  size_t lines = 0;
  keys.sessions().Describe(now, [&](std::string_view /*line*/) { ++lines; });

  CHECK(SaveSnapshotNow(disk, keys, *header, kPath).has_value());
  Keyspace again(16, 8);
  CHECK(Load(disk, again).has_value());
  CHECK(DumpKeyspace(again, now) == dump);
  again.sessions().Describe(now, [&](std::string_view /*line*/) { --lines; });
  CHECK(lines == 0);
  for (int i = 0; i < 100; ++i) keys.Sweep(now + (TimeMs{1} << 40), 1000);
  return 0;
}
