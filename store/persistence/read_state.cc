#include "store/persistence/read_state.h"

#include <utility>

#include "store/op/op_databases.h"
#include "store/persistence/clock_file.h"
#include "store/persistence/past_sessions.h"
#include "store/snapshot/recovery.h"

namespace cloakroom {

Result<StateEnd> ReadState(Disk& disk, const std::string& directory,
                           const std::string& log_directory, const RecoverUntil& until,
                           Keyspace& keys) {
  constexpr size_t kStepBytes = size_t{1} << 20;
  constexpr size_t kFreedPerStep = 4096;
  TRY(StoreClock::State clock, ClockFile::Load(disk, directory));
  Recovery recovery(disk, {.directory = directory,
                           .backup = "",
                           .log_directory = log_directory,
                           .until = until,
                           .offsets = clock.offsets,
                           .read_only = true});
  const auto loaded = [](const RecordHeader& /*newest*/) {};
  Result<void> fits;
  const auto replay = [&](const RecordHeader& header, std::string_view ops) {
    if (fits) fits = FitsDatabases(ops, keys.databases());
    if (fits) keys.Apply(header, ops);
  };
  TRY_VOID(recovery.Open());
  for (bool more = true; more;) {
    TRY(more, recovery.Step(kStepBytes, Recovery::Target{keys, loaded, replay}));
    TRY_VOID(fits);
    // Deleted values are freed during the recovery, so that they do not fill memory.
    static_cast<void>(keys.Sweep(recovery.newest().time_ms, kFreedPerStep));
  }
  clock.Complete(recovery.offsets(), recovery.clock_skew_ms());
  TRY(const bool is_marked, HasPastMark(disk, directory));
  TRY(const bool lacks_files, LacksFiles(disk, directory, log_directory, recovery));
  return StateEnd{recovery.newest(), std::move(clock), recovery.goes_back(),
                  is_marked || lacks_files || recovery.lacks_changes()};
}

}  // namespace cloakroom
