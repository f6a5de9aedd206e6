#include <cstddef>
#include <cstdint>
#include <string_view>

#include "store/base/check.h"
#include "store/restore/restore_target.h"
#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

// Decodes the input as each kind of restore message, then applies it to a shard as operations.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto request = DecodeRestoreRequest(input))
    CHECK(DecodeRestoreRequest(Encode(*request))->settings == request->settings);
  if (const auto status = DecodeRestoreStatus(input))
    CHECK(DecodeRestoreStatus(Encode(*status))->slots == status->slots);
  if (const auto contents = DecodeRestoreContents(input))
    CHECK(DecodeRestoreContents(Encode(*contents))->blocks == contents->blocks);

  ManualClock clock;
  SeededRandom random(1);
  Shard shard(clock, random, {});
  const RpcContext context{clock, shard};
  static_cast<void>(
      RestoreTarget(context).Apply({.operation = RestoreRequest::Operation::kLoad, .body = input}));
  while (!shard.keys().Sweep(kDeadlineMax, 1000)) {
  }
  return 0;
}
