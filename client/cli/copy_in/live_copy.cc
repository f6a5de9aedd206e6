#include "client/cli/copy_in/live_copy.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <deque>
#include <optional>
#include <span>
#include <utility>

#include "client/cli/connection/retry.h"
#include "client/cli/copy_in/check.h"
#include "client/cli/copy_in/key_copier.h"
#include "client/cli/copy_in/limit_check.h"
#include "client/cli/copy_in/streams.h"
#include "redis_compat/modules/all_modules.h"
#include "store/base/format.h"
#include "store/uv/uv_random.h"

namespace cloakroom::copy_in {
namespace {

constexpr TimeMs kRoundMs = 10;    // pause between two rounds of copying changes
constexpr TimeMs kScanMs = 250;    // interval for polling the source's nodes and offsets
constexpr TimeMs kSliceMs = 250;   // how long to scan before copying changes again
constexpr TimeMs kRetryMs = 250;   // delay before a retry after an error
constexpr TimeMs kStillMs = 1000;  // the copy finishes after this long without a write
// A node may still execute requests up to 5 s after their connection is lost.
constexpr TimeMs kLingerMs = 5500;
constexpr TimeMs kRoundMsMax = 500;  // longest pause between rounds, under a high write rate

/// The main loop of copy-in. README.md describes its stages.
class LiveCopy {
 public:
  explicit LiveCopy(const Options& options)
      : options_(options),
        changes_(registry_, {options.refuse_unsupported, UvRandom().Next()}),
        source_(options.source),
        reader_(source_, options.allow_evictions, wait_),
        streams_(loop_, changes_, options.source, options.refuse_unsupported),
        target_(options.target, options.read_view),
        ledger_(target_.peer()),
        copier_(reader_, target_, ledger_, changes_, pacer_, options.replace) {
    RegisterAllModules(registry_);
    loop_.OnSignal(SIGUSR1, [this] { finishing_ = true; });
    for (const int each : {SIGINT, SIGTERM}) loop_.OnSignal(each, [this] { interrupted_ = true; });
  }

  [[nodiscard]] Result<void> Run() {
    TRY_VOID(Greet());
    while (stage_ != Stage::kDone) {
      Result<void> done = Retry(
          clock_, options_.patience_ms, [this] { return Round(); },
          [this](const Error& error) { return Endure(error); });
      trouble_.clear();
      if (done) continue;
      if (stage_ <= Stage::kDumps) return done;
      const bool may_be_full = has_gap_ || done.error().message.find(": OOM ") != std::string::npos;
      return Fail(done.error().code,
                  "{}{}\nThe copy is not finished. Run the same command again to resume.",
                  done.error().message,
                  may_be_full ? limits_.ExplainFailure(/*while_copying=*/true) : "");
    }
    options_.display.print(verdict_.value_or("The copy is not verified, because of --no-check."));
    options_.display.print(fmt::format("Finished: all {} have arrived. Switch the clients.",
                                       Counted(final_keys_, "key")));
    return {};
  }

 private:
  enum class Stage : uint8_t { kMeasuring, kDumps, kCopying, kInSync, kSealed, kDone };
  /// A scan of one database of a primary.
  struct Walk {
    PeerAddress primary;
    uint32_t db = 0;
    std::string cursor = "0";
  };

  [[nodiscard]] TimeMs Now() { return clock_.MonotonicUs() / 1000; }

  [[nodiscard]] Result<void> Greet() {
    if (options_.source.tls) TRY_VOID(streams_.UseTls(*options_.source.tls));
    TRY_VOID(target_.Greet(/*writes=*/true));
    TRY(const std::optional<TimeMs> target_ms, target_.peer().Time());
    TRY_VOID(source_.Greet(target_ms));
    options_.display.print(fmt::format("The source has {}.", Shards()));
    if (options_.only_scans)
      options_.display.print("Writes that the source receives from now on may not be copied.");
    if (options_.replace)
      options_.display.say(
          "Warning: --replace keeps keys of a finished copy that the source has since deleted, "
          "such as logged-out sessions. After a rehearsal, empty the target first.");
    return {};
  }

  [[nodiscard]] std::string Shards() const { return Counted(source_.primaries().size(), "shard"); }

  [[nodiscard]] Result<void> Round() {
    TRY_VOID(Breathe());
    if (failed_) TRY_VOID(Recover());
    if (stage_ == Stage::kMeasuring) return Measure();
    return stage_ == Stage::kSealed ? End() : Follow();
  }

  [[nodiscard]] Result<void> Measure() {
    TRY_VOID(source_.Discover());
    TRY_VOID(limits_.BeforeCopy());
    stage_ = Stage::kDumps;
    return {};
  }

  [[nodiscard]] Result<void> Follow() {
    const TimeMs began_ms = Now();
    TRY(const bool has_all, began_ms - scanned_ms_ >= kScanMs ? ScanNodes() : false);
    TRY_VOID(streams_.Check());
    if (stage_ == Stage::kDumps && streams_.CountWaiting() > 0) return Rest(kRoundMs);
    if (stage_ == Stage::kDumps) stage_ = Stage::kCopying;
    if (opened_ids_ != source_.ids()) TRY_VOID(ledger_.Open(source_.ids()));
    opened_ids_ = source_.ids();
    static_cast<void>(source_.TakeBusyUs());
    TRY_VOID(CopyChanges());
    const TimeMs rest_ms = Pacer::RestAfter(source_.TakeBusyUs());
    if (scanned_ms_ >= began_ms) TRY_VOID(CopyDeferred(pacer_.Next(Now())));
    if (sweep_ || !walks_.empty() || !unwalked_.empty()) return Scan();
    if (has_all) TRY_VOID(InSync(began_ms));
    return Rest(std::clamp(rest_ms, kRoundMs, kRoundMsMax));
  }

  /// Follows the current primaries. Returns whether all their writes so far have been recorded.
  [[nodiscard]] Result<bool> ScanNodes() {
    TRY_VOID(source_.Discover());
    TRY_VOID(reader_.Watch());
    const std::vector<PeerAddress>& primaries = source_.primaries();
    if (!options_.only_scans && streams_.Follow(source_)) SweepAgain();
    const auto is_gone = [&](const PeerAddress& one) {
      return !std::ranges::count(primaries, one);
    };
    std::erase_if(unwalked_, is_gone);
    std::erase_if(walks_, [&](const Walk& walk) { return is_gone(walk.primary); });
    TRY_VOID(target_.DiscoverNodes());
    TRY_VOID(target_.Verify());
    if (options_.only_scans) {
      if (!std::ranges::is_permutation(std::exchange(known_primaries_, primaries), primaries))
        WalkAgain(primaries);
      scanned_ms_ = Now();
      return true;
    }
    std::vector<Source::Offset> offsets;
    for (const PeerAddress& primary : primaries) {
      TRY(offsets.emplace_back(), source_.OffsetOf(primary));
    }
    scanned_ms_ = Now();
    for (size_t i = 0; i < primaries.size(); ++i)
      while (!streams_.HasReached(primaries[i], offsets[i])) {
        if (streams_.CountWaiting() > 0 || Now() - scanned_ms_ > 4 * kScanMs) return false;
        TRY_VOID(Rest(1));
      }
    return true;
  }

  void SweepAgain() {
    sweep_.emplace();
    verdict_.reset();
    if (stage_ == Stage::kInSync) stage_ = Stage::kCopying;
  }

  void WalkAgain(const std::vector<PeerAddress>& primaries) {
    for (const PeerAddress& primary : primaries) {
      std::erase_if(walks_, [&](const Walk& walk) { return walk.primary == primary; });
      if (std::ranges::count(unwalked_, primary) == 0) unwalked_.push_back(primary);
      SweepAgain();
    }
  }

  /// Copies the keys that replication reported as changed, and schedules scans for unreported
  /// changes.
  [[nodiscard]] Result<void> CopyChanges() {
    WalkAgain(streams_.TakeBegun());
    ChangedKeys::Changes changes = changes_.Take();
    if (changes.any_deleted) SweepAgain();
    if (target_.TakeLoss() || changes.any_written) WalkAgain(source_.primaries());
    changed_ = std::move(changes.keys);
    // Large values are deleted before any is written, so a renamed one never exists twice.
    for (auto& [db, keys] : changed_) TRY_VOID(TakeLargeKeys(db, keys));
    for (auto& [db, keys] : changed_) {
      TRY(const bool any_written, CopyAll(db, keys));
      if (any_written) RecordWrite();
    }
    changed_.clear();
    return {};
  }

  /// Postpones the end of the copy, because the source has had a write.
  void RecordWrite() {
    written_ms_ = Now();
    if (finishing_ && stage_ == Stage::kInSync && !std::exchange(told_of_writes_, true))
      options_.display.print("The source still gets writes. The copy ends after the last one.");
  }

  /// Removes the large values from `keys`. Those that exist wait in the pacer, and the others are
  /// deleted at once, which needs no DUMP.
  [[nodiscard]] Result<void> TakeLargeKeys(uint32_t db, std::vector<std::string>& keys) {
    const auto is_small = [&](const std::string& key) { return !pacer_.IsLarge(db, key); };
    const std::span large(std::ranges::partition(keys, is_small));
    std::vector<std::string> gone;
    const auto visit = [&](size_t i, const SourceReader::Value& value) -> Result<void> {
      const std::string& key = large[i];
      value.exists ? pacer_.Defer(db, key, taken_ms_) : gone.push_back(key);
      return {};
    };
    TRY_VOID(reader_.Fetch(db, large, /*with_payloads=*/false, visit));
    const bool any_deferred = gone.size() < large.size();
    TRY(const bool any_deleted, CopyAll(db, gone));
    if (any_deferred || any_deleted) RecordWrite();
    keys.resize(keys.size() - large.size());
    return {};
  }

  /// Copies keys that wait in the pacer, and charges it their cost.
  [[nodiscard]] Result<void> CopyDeferred(const Pacer::KeysByDb& deferred) {
    static_cast<void>(source_.TakeBusyUs());
    for (auto [db, keys] : deferred) TRY_VOID(CopyAll(db, keys));
    pacer_.Release(deferred);
    pacer_.Charge(source_.TakeBusyUs(), Now());
    return {};
  }

  /// Copies `keys` in batches. After an error, `keys` holds only the keys that are not copied yet.
  [[nodiscard]] Result<bool> CopyAll(uint32_t db, std::vector<std::string>& keys) {
    bool any_written = false;
    while (!keys.empty()) {
      const size_t count = std::min(keys.size(), copier_.batch_keys());
      TRY(const bool written, copier_.Copy(db, std::span(keys).last(count)));
      any_written |= written;
      keys.resize(keys.size() - count);
      TRY_VOID(Breathe());
    }
    return any_written;
  }

  [[nodiscard]] Result<void> Scan() {
    for (; !unwalked_.empty(); unwalked_.pop_back()) {
      TRY(const auto sizes, source_.DatabaseSizes(unwalked_.back()));
      if (walks_.empty()) walked_keys_ = keys_to_walk_ = 0;
      for (const auto& [db, size] : sizes) {
        walks_.push_back({unwalked_.back(), db});
        keys_to_walk_ += size;
      }
    }
    for (const TimeMs began_ms = Now(); Now() - began_ms < kSliceMs && (sweep_ || !walks_.empty());)
      TRY_VOID(sweep_ ? StepOfSweep(*sweep_) : StepOfWalk(walks_.front()));
    pacer_.Charge(source_.TakeBusyUs(), Now());
    return {};
  }

  /// Deletes a batch of copied keys that no longer exist in the source.
  [[nodiscard]] Result<void> StepOfSweep(Ledger::Cursor& cursor) {
    Ledger::KeysByDb listed;
    TRY(Ledger::Cursor next, ledger_.Scan(cursor, listed));
    for (const auto& [db, keys] : listed) TRY_VOID(copier_.DeleteGone(db, keys));
    cursor = std::move(next);
    if (cursor.done()) sweep_.reset();
    return Breathe();
  }

  [[nodiscard]] Result<void> StepOfWalk(Walk& walk) {
    std::vector<std::string> keys;
    TRY(std::string next, reader_.Scan(walk.primary, walk.db, walk.cursor, keys));
    const size_t count = keys.size();
    TRY_VOID(CopyAll(walk.db, keys));
    walked_keys_ += count;
    walk.cursor = std::move(next);
    if (walk.cursor == "0") walks_.pop_front();
    return {};
  }

  /// Called when the target has all data that the source had at `then_ms`, except deferred keys.
  [[nodiscard]] Result<void> InSync(TimeMs then_ms) {
    const bool is_still =
        finishing_ && stage_ == Stage::kInSync && then_ms - written_ms_ >= kStillMs;
    // Both the initial copy and the cutover include everything.
    if (taken_ms_ == 0 || is_still) TRY_VOID(CopyDeferred(pacer_.All()));
    taken_ms_ = then_ms;
    arrived_ms_ = pacer_.since_ms().value_or(then_ms);
    if (std::exchange(stage_, Stage::kInSync) != Stage::kInSync) {
      // Assume a recent write, because the initial scan cannot tell new writes from old keys.
      written_ms_ = Now();
      // Piped output keeps the wording "In step", because users' scripts wait for it.
      options_.display.print(
          fmt::format("In {} with {}.", isatty(STDOUT_FILENO) != 0 ? "sync" : "step", Shards()));
      if (!finishing_)
        options_.display.print(fmt::format(
            "To switch, stop the writes to the source. Then type finish, or run kill -USR1 {}.",
            getpid()));
    }
    if (!is_still) return {};
    // The source may be written to during the check, so the copy must be in sync again after it.
    if (options_.checks && !verdict_) return Verify();
    TRY_VOID(reader_.Watch(/*at_once=*/true));
    TRY(final_keys_, ledger_.Seal());
    TRY_VOID(target_.AwaitReplicas());
    stage_ = Stage::kSealed;
    return {};
  }

  /// Runs the check, and sets `verdict_` if it finds no gap.
  [[nodiscard]] Result<void> Verify() {
    const auto catch_up = [this](uint32_t db, std::vector<std::string> keys) {
      return options_.only_scans ? CopyAgain(db, keys) : CopyUpToNow();
    };
    Result<CheckReport> report = CheckCopy(reader_, target_.peer(), options_, wait_, catch_up,
                                           [this](uint64_t keys) { checked_keys_ = keys; });
    checked_keys_.reset();
    if (!report) return tl::unexpected(report.error());
    // After a failover on either side, the copy starts again, and a gap means nothing.
    TRY_VOID(ScanNodes());
    TRY_VOID(CopyChanges());
    if (sweep_) return {};
    has_gap_ = !report->Verdict();
    if (!has_gap_) {
      TRY(std::string obstacle, limits_.AfterCopy(&ledger_));
      if (report->obstacle.empty()) report->obstacle = std::move(obstacle);
    }
    TRY(verdict_, report->Verdict());
    if (!options_.only_scans || reader_.load().written() != true) return {};
    options_.display.say(
        "Warning: the source has had writes during the copy. The last of them may be missing.");
    sweep_.emplace();
    return {};
  }

  /// Copies all writes that the source has had so far.
  [[nodiscard]] Result<void> CopyUpToNow() {
    for (bool has_all = false; !has_all;) {
      TRY_VOID(Rest(1));
      TRY(has_all, ScanNodes());
      TRY_VOID(streams_.Check());
    }
    TRY_VOID(CopyChanges());
    return CopyDeferred(pacer_.All());
  }

  /// Copies keys that differ after a scan, if writes to the source may be the reason.
  [[nodiscard]] Result<void> CopyAgain(uint32_t db, std::vector<std::string>& keys) {
    TRY_VOID(reader_.Watch(/*at_once=*/true));
    // A full target would evict keys that the check has already seen.
    TRY(const bool is_full, target_.HasEvicted());
    if (reader_.load().written() != false && !is_full) TRY_VOID(CopyAll(db, keys));
    return {};
  }

  [[nodiscard]] Result<void> End() {
    TRY_VOID(ledger_.Delete());
    stage_ = Stage::kDone;
    return {};
  }

  /// Drops the connections after a transient error, and waits.
  [[nodiscard]] Result<void> Endure(const Error& error) {
    if (std::exchange(trouble_, error.message) != error.message)
      options_.display.say(fmt::format("{}; trying again", error.message));
    for (const auto& [db, keys] : std::exchange(changed_, {}))
      for (const std::string& key : keys) changes_.Add(db, key);
    failed_ = true;
    scanned_ms_ = 0;
    source_.Close();
    return Rest(target_.Close() ? kLingerMs : kRetryMs);
  }

  [[nodiscard]] Result<void> Recover() {
    TRY_VOID(target_.Reconnect());
    TRY_VOID(copier_.Recover());
    opened_ids_.clear();
    failed_ = false;
    return {};
  }

  [[nodiscard]] Result<void> Rest(TimeMs span_ms) {
    for (const TimeMs until_ms = Now() + span_ms; Now() < until_ms;) {
      streams_.Wait(std::clamp<TimeMs>(until_ms - Now(), 1, options_.display.show_each_ms));
      TRY_VOID(Breathe());
    }
    return {};
  }

  /// Reads the replication streams, checks for user input, and updates the progress display.
  [[nodiscard]] Result<void> Breathe() {
    streams_.Read();
    if (interrupted_ && stage_ != Stage::kSealed) return Fail(Code::kBusy, "interrupted");
    if (Now() - shown_ms_ < options_.display.show_each_ms) return {};
    shown_ms_ = Now();
    finishing_ = finishing_ || options_.asks_to_finish();
    Show();
    return {};
  }

  void Show() {
    const auto& show = options_.display.show;
    if (!trouble_.empty()) return show(std::nullopt, "waiting: " + trouble_);
    if (stage_ == Stage::kMeasuring) return;  // LimitCheck shows its own progress
    if (const size_t waiting = streams_.CountWaiting(); waiting > 0 && walks_.empty())
      return show(std::nullopt,
                  fmt::format("waiting for the dumps of {}: {} MB read", Counted(waiting, "shard"),
                              streams_.DumpBytes() / 1'000'000));
    if (checked_keys_) return show(std::nullopt, fmt::format("checking: {} keys", *checked_keys_));
    if (sweep_)
      return show(static_cast<double>(sweep_->next_slot) / kSlotCount,
                  "looking for keys that the source has deleted");
    if (stage_ < Stage::kInSync) {
      const uint64_t total = std::max<uint64_t>({keys_to_walk_, walked_keys_, 1});
      return show(static_cast<double>(walked_keys_) / static_cast<double>(total),
                  fmt::format("copying: {} of {} keys", walked_keys_, keys_to_walk_));
    }
    show(1.0, fmt::format("in sync as of {:.1f} s ago{}",
                          static_cast<double>(Now() - arrived_ms_) / 1000,
                          finishing_ ? "; waiting for the writes to the source to end" : ""));
  }

  const Options& options_;
  UvLoop loop_;
  UvClock clock_;
  Registry registry_;
  ChangedKeys changes_;
  const Wait wait_ = [this](TimeMs span_ms) { return span_ms > 0 ? Rest(span_ms) : Breathe(); };
  Source source_;
  SourceReader reader_;
  Streams streams_;
  Target target_;
  Ledger ledger_;
  Pacer pacer_;
  KeyCopier copier_;
  LimitCheck limits_{reader_, target_, options_};

  Stage stage_ = Stage::kMeasuring;
  bool finishing_ = options_.only_scans;
  bool told_of_writes_ = false;
  bool interrupted_ = false;
  // The ids of the source under which the target stores the ledger of copied keys.
  std::vector<std::string> opened_ids_;
  std::vector<PeerAddress>
      known_primaries_;  // With --scan, a change of the source's primaries restarts the copy.
  uint64_t final_keys_ = 0;
  bool has_gap_ = false;                  // the check has found one
  std::optional<uint64_t> checked_keys_;  // set while the check runs
  std::optional<std::string> verdict_;    // set once the check has found no gap

  // The keys and scans that the copy still has to process.
  Ledger::KeysByDb changed_;  // the changed keys of the current round
  std::optional<Ledger::Cursor> sweep_;
  std::vector<PeerAddress> unwalked_;  // primaries whose scans are not scheduled yet
  std::deque<Walk> walks_;
  uint64_t walked_keys_ = 0;
  uint64_t keys_to_walk_ = 0;

  bool failed_ = false;  // the connections were dropped after an error
  std::string trouble_;  // the last error, cleared when a round succeeds
  TimeMs scanned_ms_ = 0;
  TimeMs taken_ms_ = 0;    // the source's writes before this time are copied or deferred
  TimeMs arrived_ms_ = 0;  // the target has all of the source's writes before this time
  TimeMs written_ms_ = 0;  // when the last write was copied or deferred
  TimeMs shown_ms_ = 0;
};

}  // namespace

Result<void> Run(const Options& options) { return std::make_unique<LiveCopy>(options)->Run(); }

}  // namespace cloakroom::copy_in
