// How the processes of a run start and end, and the faults of the disk in between.

#include "tests/sim/eager_compression.h"
#include "tests/sim/store_simulator.h"

#include <charconv>
#include <utility>

namespace cloakroom {

// The start

bool StoreSimulator::Start() {
  machine_.disk.faults = {};
  machine_.disk.capacity_bytes = UINT64_MAX;
  if (Chance(10)) {
    machine_.clock.JumpWall(DrawClockStep(random_));
    clock_watch_.NoteStep();
  }
  while (good()) {
    const std::optional<Result<void>> started = TryToStart();
    if (!started) continue;  // it ended during the start
    if (*started) {
      AfterStart();
      return good();
    }
    Refused(started->error());
  }
  return false;
}

/// Starts a process. Returns nullopt if a kill or a power cut ended it during the start.
std::optional<Result<void>> StoreSimulator::TryToStart() {
  job_.reset();
  if (Chance(15)) machine_.disk.power_left = random_.Below(25);
  const bool kill = Chance(5);
  process_ = std::make_unique<SimProcess>(machine_, random_, oracle_, kDatabases, options_);
  Result<void> result = process_->persistence.Open();
  while (result && process_->persistence.loading()) {
    if (kill && Chance(30)) {
      ++result_.counts.ends_in_start;
      Vanish(Chance(50));
      return std::nullopt;
    }
    const Result<bool> more = process_->persistence.Load();
    if (!more) result = tl::unexpected(more.error());
  }
  if (machine_.disk.power_left == 0) {
    ++result_.counts.ends_in_start;
    Vanish(true);
    return std::nullopt;
  }
  machine_.disk.power_left = UINT64_MAX;
  return result;
}

void StoreSimulator::AfterStart() {
  ++result_.lives;
  Shard& shard = process_->shard;
  shard.BeginIteration();
  const uint64_t executed = oracle_.last();
  if (flip_ && flip_->image) {
    ++result_.counts.fallbacks;
    saved_ = 0;
    if (switched_) oracle_.Forgive(0);  // its records may not be in the log
  } else if (flip_) {
    // Only after a clean end does the log show that all its records were durable.
    if (!clean_) oracle_.Forgive(saved_);
    rotten_log_ = flip_;
  }
  flip_.reset();
  Expect("after the start", oracle_.CheckRecovered(shard));
  const bool known = clock_watch_.Settle();
  if (!known || oracle_.last() == 0) line_.reset();
  result_.counts.timed_starts += line_ ? 1 : 0;
  LookAtTime();
  // Each start that goes by the wall clock may be off by kOffMs, and these errors add up.
  if (!clock_watch_.counted()) line_.reset();
  if (oracle_.last() < saved_) Problem("{} was in an image, {} is there", saved_, oracle_.last());
  result_.counts.cut_back += oracle_.last() < executed ? 1 : 0;
  Trace("started: {} of {} records", oracle_.last(), executed);
  Shard::MemoryOptions memory;
  if (memory_bytes_ != 0) {
    memory.limit_bytes = shard.Measure().Used() + memory_bytes_;
    memory.eviction.policy = eviction_;
  }
  if (oracle_.last() % 3 == 1) memory.compress = EagerCompression(false);
  shard.SetMemoryOptions(memory);
}

/// Checks that a start was refused only because of a flipped bit in a file that it needs. Then
/// repairs that bit.
void StoreSimulator::Refused(const Error& error) {
  Trace("the start is refused: {}", error.message);
  if (!flip_) flip_ = std::exchange(rotten_log_, std::nullopt);
  if (!flip_ || !flip_->fatal || error.code != Code::kDamaged)
    return Problem("the start is refused: {}", error.message);
  const size_t slash = flip_->path.rfind('/');
  const std::string directory = flip_->path.substr(0, slash + 1);
  if (error.message.find(directory) == std::string::npos)
    return Problem("an error that does not name a file of {}: {}", directory, error.message);
  ++result_.counts.refused_starts;
  process_.reset();
  machine_.disk.KillProcess();
  machine_.disk.FlipBit(flip_->path, flip_->bit);
  flip_.reset();
}

// The end

void StoreSimulator::End() {
  if (!process_->failure.empty()) {
    Trace("it stops: {}", process_->failure);
    ++result_.counts.failed_sync_stops;
  }
  clean_ = process_->failure.empty() && Chance(20) && StopCleanly();
  result_.counts.ends_in_image += process_->persistence.status().saving ? 1 : 0;
  Vanish(Chance(70));
}

bool StoreSimulator::StopCleanly() {
  process_->shard.EndIteration();
  const bool logged = process_->persistence.log_counts();
  std::optional<Result<void>> stopped;
  process_->persistence.Stop([&stopped](Result<void> result) { stopped = std::move(result); });
  machine_.loop.SetIteration({});
  for (int i = 0; i < 100 && !stopped; ++i) machine_.Pass(10);
  if (!stopped) Problem("it does not stop");
  if (!stopped || !*stopped) return false;
  ++result_.counts.clean_ends;
  if (logged) oracle_.Promise(AckLevel::kDisk, oracle_.last());
  if (Chance(50) && process_->persistence.SaveNow())
    saved_ = process_->persistence.status().last_save_sequence;
  return logged;
}

void StoreSimulator::Vanish(bool power) {
  Trace("{}; promised are {}", power ? "the power goes" : "it is killed", oracle_.promised());
  if (process_->persistence.started()) clock_watch_.NoteEnd(process_->shard, machine_.clock);
  process_.reset();
  ++(power ? result_.counts.power_cuts : result_.counts.kills);
  if (power) {
    machine_.disk.Crash();
    oracle_.LosePower();
  } else {
    machine_.disk.KillProcess();
  }
  clock_watch_.NoteEnded(machine_.disk, options_.directory, machine_.clock, power);
}

std::vector<std::string> StoreSimulator::FilesIn(std::string_view directory,
                                                 std::string_view suffix) {
  std::vector<std::string> paths;
  for (const std::string& name :
       machine_.disk.ListNow(std::string(directory)).value_or(std::vector<std::string>{}))
    if (name.ends_with(suffix)) paths.push_back(fmt::format("{}/{}", directory, name));
  return paths;
}

/// Whether a start can do without the newest image, because the log continues from the image
/// before. A removed image may come back after a power cut, although its part of the log is gone.
bool StoreSimulator::HasSpare(const std::vector<std::string>& images) {
  const std::vector<std::string> log = FilesIn(kLogDirectory, "");
  if (images.size() < 2 || log.empty()) return false;
  const auto number = [](const std::string& path) {
    const std::string_view name = std::string_view(path).substr(path.rfind('/') + 1);
    const size_t digits = name.find_first_of("0123456789");
    uint64_t read = 0;
    std::from_chars(name.data() + digits, name.data() + name.size(), read);
    return read;
  };
  return number(log.front()) <= number(images[images.size() - 2]) + 1;
}

/// Flips one bit of the newest image or of the log.
void StoreSimulator::Rot() {
  if (rotten_log_) return;
  Flip flip;
  flip.image = Chance(60);
  const std::vector<std::string> files =
      FilesIn(flip.image ? kDirectory : kLogDirectory, flip.image ? ".img" : "");
  if (files.empty()) return;
  flip.path = flip.image ? files.back() : files[random_.Below(files.size())];
  const std::string& bytes = machine_.disk.Contents(flip.path);
  const size_t used = bytes.find_last_not_of('\0') + 1;  // npos + 1: none
  if (used == 0) return;
  flip.bit = random_.Below((flip.image ? bytes.size() : used) * 8);
  flip.fatal = !flip.image || !HasSpare(files) || options_.snapshots_kept < 2 || switched_;
  machine_.disk.FlipBit(flip.path, flip.bit);
  ++(flip.image ? result_.counts.rotten_images : result_.counts.rotten_logs);
  Trace("bit {} of {} rots", flip.bit, flip.path);
  flip_ = std::move(flip);
}

}  // namespace cloakroom
