#include "tests/sim/store_simulation.h"

#include <algorithm>

#include "redis_compat/command/error_reply.h"
#include "store/base/check.h"
#include "store/base/log.h"
#include "store/keyspace/idle_compressor.h"
#include "tests/sim/store_simulator.h"

namespace cloakroom {

StoreSimulation StoreSimulator::Run() {
  DrawOptions();
  CHECK(machine_.disk.MakeDirectoryNow(std::string(kDirectory)) &&
        machine_.disk.SyncDirectoryNow("/"));
  for (uint64_t lives = 1 + random_.Below(5); lives > 0 && good(); --lives) {
    Live();
    if (good() && Chance(30)) Rot();
  }
  if (good() && Start()) process_.reset();
  result_.disk = machine_.disk.counts();
  result_.records = oracle_.last();
  return result_;
}

void StoreSimulator::DrawOptions() {
  options_.directory = kDirectory;
  options_.log_name = "log";
  options_.restore_revoked = false;  // the oracle expects exactly the state of some record
  options_.sync = static_cast<SyncPolicy>(random_.Below(3));
  options_.log_segment_bytes = 2000 + random_.Below(20'000);
  options_.log_reserve_bytes = 500 + random_.Below(4000);
  options_.snapshots_kept = static_cast<uint32_t>(1 + random_.Below(3));
  options_.zstd_level = Chance(30) ? 1 : 0;
  options_.log_growth_percent = Chance(50) ? 100 : 0;
  options_.log_bytes_min = 2000 + random_.Below(20'000);
  if (Chance(50)) options_.log_keep_bytes = random_.Below(20'000);
  if (Chance(20)) options_.log_keep_ms = static_cast<TimeMs>(random_.Below(5000));
  if (Chance(40))
    options_.save_rules = {{static_cast<TimeMs>(random_.Below(3000)), 1 + random_.Below(100)}};
  options_.stop_writes_on_failure = Chance(70);
  if (!Chance(15)) return;
  memory_bytes_ = 10'000 + random_.Below(100'000);
  eviction_ = static_cast<EvictionPolicy>(
      random_.Below(static_cast<uint64_t>(EvictionPolicy::kSessionsAnonymousFirst) + 1));
}

void StoreSimulator::DrawFaults() {
  SimDisk::Faults& faults = machine_.disk.faults;
  if (Chance(40)) faults.slow = static_cast<uint32_t>(random_.Below(500));
  if (Chance(25)) faults.write_fails = 20;
  if (Chance(30)) faults.sync_fails = 30;
}

/// Runs a process from its start to its end.
void StoreSimulator::Live() {
  if (!Start()) return;
  DrawFaults();
  for (uint64_t steps = random_.Below(120); steps > 0 && good() && process_->failure.empty();
       --steps)
    Step();
  if (!good()) return;
  if (process_->failure.empty() && Chance(25)) ComeBack();
  if (good() && Chance(30))
    Expect("while it lives",
           oracle_.CheckState(process_->shard.keys(), oracle_.last(), process_->shard.now()));
  End();
}

// The steps of a live process

void StoreSimulator::Step() {
  switch (random_.Below(12)) {
    case 0:
      Pass(static_cast<TimeMs>(random_.Below(60)));
      break;
    case 1:
      Pass(static_cast<TimeMs>(Chance(20) ? random_.Below(2500) : 1));
      break;
    case 2:
      StepRarely();
      break;
    case 3:
    case 4:
      machine_.disk.Poll();
      break;
    case 5:
      machine_.loop.Poll();
      break;
    default:
      Execute();
  }
  LookAtJob();
  LookAtTime();
}

/// Checks that the time of the store advances like the true time, although the clock is set and the
/// process ends.
void StoreSimulator::LookAtTime() {
  process_->shard.BeginIteration();
  const TimeMs line = process_->shard.now() - machine_.clock.MonotonicUs() / 1000;
  if (!line_) line_ = line;
  if (std::abs(line - *line_) > ClockWatch::kOffMs)
    Problem("store time has jumped by {} ms", line - *line_);
}

void StoreSimulator::StepRarely() {
  switch (random_.Below(9)) {
    case 8: {
      const TimeMs step_ms = DrawClockStep(random_);
      machine_.clock.JumpWall(step_ms);
      ++result_.counts.clock_steps;
      Trace("the clock goes by {} ms", step_ms);
      break;
    }
    case 0:
      options_.sync = static_cast<SyncPolicy>(random_.Below(3));
      process_->persistence.SetOptions(options_);
      Trace("syncs by policy {}", static_cast<int>(options_.sync));
      break;
    case 1:
      machine_.disk.capacity_bytes = machine_.disk.UsedBytes() + random_.Below(4000);
      Trace("the disk is full but for {}",
            machine_.disk.capacity_bytes - machine_.disk.UsedBytes());
      break;
    case 2:
      machine_.disk.capacity_bytes = UINT64_MAX;
      break;
    case 3:
      process_->persistence.Housekeep();
      break;
    case 4:
      SwitchLog();
      break;
    default:
      BeginImage();
  }
}

/// Switches the log on or off. It is off only for a short time, because little is promised then.
void StoreSimulator::SwitchLog() {
  if (options_.log && !Chance(30)) return;
  options_.log = !options_.log;
  switched_ = true;
  ++result_.counts.log_switches;
  process_->persistence.SetOptions(options_);
  Trace("the log is to {}", options_.log ? "begin" : "end");
}

void StoreSimulator::Execute() {
  for (uint64_t commands = 1 + random_.Below(5); commands > 0 && good(); --commands) {
    if (process_->shard.durability().Congested()) return;
    const RandomCommands::Words words = commands_.Next();
    const uint64_t before = oracle_.last();
    const uint64_t evicted = process_->shard.evictor().counters().evicted_keys;
    const bool was_over = process_->shard.budget().IsOver();
    const size_t history_bytes = process_->shard.keys().sessions().history().bytes();
    const std::string reply = process_->Run(words);
    commands_.Learn(words, reply);
    const uint64_t evictions = process_->shard.evictor().counters().evicted_keys - evicted;
    result_.counts.evictions += evictions;
    Trace("{} {} -> {}", words[0], words.size() > 1 ? words[1] : "",
          reply.substr(0, reply.find('\r')));
    if (reply.find("MISCONF") == std::string::npos) continue;
    ++result_.counts.refused_writes;
    // In a transaction, one command may be refused after others have written. A server that is
    // over its limit evicts with or without the command. It begins with the history of ended
    // sessions, which evicted_keys does not count.
    const bool forgot =
        was_over && process_->shard.keys().sessions().history().bytes() < history_bytes;
    if (reply.front() != '*' && !forgot && oracle_.last() - before > (was_over ? evictions : 0))
      Problem("a write that was refused has made a record");
    CheckRefusal();
  }
  IdleCompressor& compressor = process_->shard.keys().compressor();
  const uint64_t compressed = compressor.figures().compressed;
  for (int i = 0; i < 4; ++i) (void)compressor.Step(process_->shard.now(), 50, SIZE_MAX);
  result_.counts.compressed += compressor.figures().compressed - compressed;
  process_->shard.EndIteration();
  process_->Release();
}

/// Checks that reads are answered while writes are refused.
void StoreSimulator::CheckRefusal() {
  const std::string reply = process_->Run({"STRLEN", "nothing"});
  if (reply.find("MISCONF") != std::string::npos) Problem("a read is answered {}", reply);
}

void StoreSimulator::BeginImage() {
  if (const Result<uint64_t> begun = process_->persistence.BeginSnapshot()) {
    job_ = *begun;
    Trace("an image begins");
  }
}

void StoreSimulator::LookAtJob() {
  if (!job_) return;
  const std::optional<Result<void>> ended = process_->persistence.JobResult(*job_);
  if (!ended) return;
  job_.reset();
  Trace("the image ends: {}", *ended ? "well" : ended->error().message);
  if (!*ended) {
    ++result_.counts.failed_images;
    return;
  }
  ++result_.counts.images;
  const std::vector<std::string> images = FilesIn(kDirectory, ".img");
  if (images.empty()) return Problem("the image that was finished is not there");
  saved_ = process_->persistence.status().last_save_sequence;
  if (Chance(40)) Expect("an image", oracle_.CheckImage(machine_.disk, images.back()));
}

void StoreSimulator::Pass(TimeMs span_ms) {
  for (TimeMs left = span_ms; left > 0 && process_->failure.empty(); left -= 10) {
    machine_.Pass(0);
    machine_.clock.Advance(std::min<TimeMs>(left, 10));
    if (left % 100 < 10) process_->persistence.Housekeep();
  }
}

/// Ends the faults of the disk. Checks that writes are accepted again and that held replies leave.
void StoreSimulator::ComeBack() {
  machine_.disk.faults = {};
  machine_.disk.capacity_bytes = UINT64_MAX;
  bool written = false;
  for (int i = 0; i < 80 && good() && process_->failure.empty(); ++i) {
    Pass(150);
    LookAtJob();
    if (written && process_->held() == 0) {
      ++result_.counts.came_back;
      return;
    }
    if (!written) written = process_->Run({"DEL", "nothing"}).find("MISCONF") == std::string::npos;
    process_->shard.EndIteration();
  }
  if (!good() || !process_->failure.empty()) return;
  if (!written)
    return Problem("writes do not come back: {}",
                   ErrorLine(process_->shard.durability().refusal()));
  Problem("{} replies do not leave", process_->held());
}

StoreSimulation SimulateStore(uint64_t seed, bool trace) {
  if (trace) SetLogSink([](LogLevel, std::string_view line) { fmt::print("        {}\n", line); });
  return StoreSimulator(seed * 7919, trace).Run();
}

}  // namespace cloakroom
