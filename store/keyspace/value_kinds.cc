#include "store/keyspace/value_kinds.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

constexpr size_t kSamplesMax = 1000;
constexpr size_t kSampleBytesMax = 4 << 10;     // Samples are truncated to this size.
constexpr size_t kKindSampleBytes = 240 << 10;  // the total sample size per value kind
constexpr size_t kSamplersMax = 4;
// Table memory required per value kind, which keeps the overhead of dictionaries small.
constexpr size_t kTableBytesAKind = 4 << 20;
constexpr size_t kLessonBytes = size_t{1} << 20;  // peak training memory, excluding samples
constexpr size_t kTestEach = 4;  // One in this many samples is held out to test the dictionary.

// A first dictionary must shrink values to this share of their size without a dictionary.
constexpr double kUseful = 0.95;
// A new dictionary must shrink values to this share of their size with the old dictionary.
constexpr double kClearlyBetter = 0.9;
// A dictionary is outdated once its ratio is this many times worse than on its test samples.
constexpr double kWorse = 1.15;

// The measurement window and the retraining interval double whenever a new dictionary compresses no
// better than the old one.
constexpr uint64_t kWindowMin = 256;   // the number of values per measurement of the ratio
constexpr uint64_t kReviewMin = 2048;  // the number of values after which retraining is forced
constexpr unsigned kDoublingsMax = 7;

constexpr size_t kPrefixBytesMax = 64;
constexpr size_t kPrefixPartsMax = 3;

bool IsDecimalDigit(char c) { return c >= '0' && c <= '9'; }
bool IsSmallLetter(char c) { return c >= 'a' && c <= 'z'; }
bool IsCapitalLetter(char c) { return c >= 'A' && c <= 'Z'; }

bool LooksLikeId(std::string_view part) {
  constexpr ptrdiff_t kDigitsOfNameMax = 2;
  constexpr ptrdiff_t kCapitalsOfNameMax = 4;
  const ptrdiff_t digits = std::count_if(part.begin(), part.end(), IsDecimalDigit);
  return digits > kDigitsOfNameMax || (digits > 0 && digits == std::ssize(part)) ||
         (std::count_if(part.begin(), part.end(), IsCapitalLetter) > kCapitalsOfNameMax &&
          std::any_of(part.begin(), part.end(), IsSmallLetter));
}

}  // namespace

std::string_view KeyPrefix(std::string_view key) {
  key = key.substr(0, kPrefixBytesMax);
  size_t end = 0;
  for (size_t parts = 0; parts < kPrefixPartsMax; ++parts) {
    const size_t colon = key.find(':', end);
    if (colon == key.npos || LooksLikeId(key.substr(end, colon - end))) break;
    end = colon + 1;
  }
  if (end > 0) return key.substr(0, end);
  // An id may also contain separator characters, so only the first separator ends the prefix.
  const size_t mark = key.find_first_of("_-./|");
  const std::string_view prefix = key.substr(0, mark);
  if (mark == key.npos || !std::all_of(prefix.begin(), prefix.end(), IsSmallLetter)) return {};
  return key.substr(0, mark + 1);
}

namespace {

/// Stores samples in one buffer, because the allocator would retain the memory of many small
/// strings.
struct Samples {
  std::string bytes;
  std::vector<uint32_t> ends;

  [[nodiscard]] size_t size() const { return ends.size(); }
  [[nodiscard]] bool empty() const { return ends.empty(); }
  [[nodiscard]] std::string_view operator[](size_t i) const {
    const size_t begin = i == 0 ? 0 : ends[i - 1];
    return std::string_view(bytes).substr(begin, ends[i] - begin);
  }
  void Add(std::string_view value) {
    ends.push_back(static_cast<uint32_t>((bytes += value).size()));
  }
  void Free() { [[maybe_unused]] const Samples old = std::exchange(*this, {}); }
};

}  // namespace

struct ValueKinds::Kind {
  enum class State : uint8_t { kCompressing, kSampling, kLearning, kResting };

  ValueType type{};
  std::string name;
  State state = State::kSampling;
  std::optional<uint8_t> dictionary;
  // Whether compression has worsened, so that values wait for a new dictionary.
  bool suspended = false;
  bool incompressible = false;  // whether the latest samples failed to compress
  unsigned futile = 0;          // consecutive training runs without an improvement
  Samples samples;
  size_t sample_bytes = 0;
  TimeMs rests_until = 0;
  uint64_t sampled_changes = 0;  // the keyspace's change count at the last sampling
  uint64_t sampled_values = 0;   // the number of idle values at the last sampling

  // How well the current dictionary compresses.
  double tested_ratio = 1;
  uint64_t values = 0;  // the number of values since the last training
  uint64_t window_values = 0;
  uint64_t window_plain_bytes = 0;
  uint64_t window_stored_bytes = 0;

  // The state of the current compression pass.
  uint64_t offered = 0;
  // Whether sampling has been paused since this compression pass began.
  bool rested = false;
  bool is_new = true;
  bool seen = false;
  // Whether the current pass has skipped a value without compressing or sampling it.
  bool passed_over = false;
  bool retries = false;
  bool retries_next = false;
};

/// A dictionary training job. It may run on another thread and outlive the keyspace.
struct ValueKinds::Training {
  Samples samples;
  std::shared_ptr<const Dictionary> old;  // the previous dictionary, or nullptr

  std::shared_ptr<const Dictionary> learned;
  double learned_ratio = 1;
  double old_ratio = 1;
  std::atomic<bool> done = false;

  void Run() {
    std::vector<std::string_view> taught;
    for (size_t i = 0; i < samples.size(); ++i)
      if (i % kTestEach != 0) taught.emplace_back(samples[i]);
    learned = Dictionary::Learn(taught);
    learned_ratio = Test(*learned);
    if (old != nullptr) old_ratio = Test(*old);
    samples.Free();
    done.store(true, std::memory_order_release);
  }

  [[nodiscard]] double Test(const Dictionary& dictionary) const {
    BlockCodec codec;
    size_t plain_bytes = 0;
    size_t stored_bytes = 0;
    for (size_t i = 0; i < samples.size(); i += kTestEach) {
      const size_t size = samples[i].size();
      const size_t block_max = CompressedValues::StoredBytesMax(size) - CompressedTrailer::kBytes;
      const size_t block = codec.Compress(dictionary, samples[i], block_max).size();
      plain_bytes += size;
      stored_bytes += block == 0 ? size : block + CompressedTrailer::kBytes;
    }
    return static_cast<double>(stored_bytes) / static_cast<double>(plain_bytes);
  }
};

using KindState = ValueKinds::Kind::State;

ValueKinds::ValueKinds(CompressedValues& values, const CompressOptions& options)
    : values_(values), options_(options) {}
ValueKinds::~ValueKinds() = default;

// Grouping values into kinds

ValueKinds::Kind* ValueKinds::Find(ValueType type, std::string_view name) {
  for (const std::unique_ptr<Kind>& kind : kinds_)
    if (kind->type == type && kind->name == name) return kind.get();
  return nullptr;
}

ValueKinds::Kind& ValueKinds::Make(ValueType type, std::string_view name) {
  Kind& kind = *kinds_.emplace_back(std::make_unique<Kind>());
  kind.type = type;
  kind.name = name;
  kind.is_new = !name.empty();
  return kind;
}

bool ValueKinds::HasCapacityForKind() const {
  const size_t limit = options_.table_bytes_max;
  const auto named = static_cast<size_t>(std::count_if(
      kinds_.begin(), kinds_.end(), [](const auto& kind) { return !kind->name.empty(); }));
  return named < (limit == 0 ? kKindsMax : std::min(kKindsMax, limit / kTableBytesAKind));
}

bool ValueKinds::IsCommon(ValueType type, std::string_view name) {
  const uint64_t hash = HashBytes(name, static_cast<uint64_t>(type));
  Candidate& candidate = candidates_[(hash >> 32) % candidates_.size()];
  if (candidate.count == 0) candidate.hash = static_cast<uint32_t>(hash);
  if (candidate.hash == static_cast<uint32_t>(hash))
    return ++candidate.count >= options_.samples_min;
  --candidate.count;
  return false;
}

ValueKinds::Kind& ValueKinds::Of(ValueType type, std::string_view name, bool counts) {
  Kind* kind = Find(type, name);
  if (kind == nullptr) {
    Kind* const shared = Find(type, {});
    if (counts && !name.empty() && HasCapacityForKind() && IsCommon(type, name)) {
      kind = &Make(type, name);
      // Discard the shared kind's samples, because they include the first values of the new kind.
      if (shared != nullptr && shared->state == KindState::kSampling) {
        StopSampling(*shared);
        shared->is_new = true;
      }
    } else {
      kind = shared != nullptr ? shared : &Make(type, {});
    }
  }
  kind->seen = true;
  return *kind;
}

std::optional<uint8_t> ValueKinds::DictionaryOf(const Kind& kind) {
  return kind.suspended ? std::nullopt : kind.dictionary;
}

bool ValueKinds::Retries(const Kind& kind) { return kind.retries; }

void ValueKinds::Clear() {
  for (const std::unique_ptr<Kind>& kind : kinds_)
    if (kind->dictionary) values_.Retire(*kind->dictionary);
  kinds_.clear();
  samplers_ = learners_ = 0;
  lesson_.reset();
  training_kind_ = nullptr;
}

// Compression passes

void ValueKinds::BeginPass(TimeMs now, uint64_t changes, bool wakes) {
  pass_began_ = now;
  pass_changes_ = changes;
  candidates_ = {};
  for (const std::unique_ptr<Kind>& kind : kinds_) {
    kind->is_new = kind->seen = kind->passed_over = false;
    kind->retries = std::exchange(kind->retries_next, false);
    if (kind->state == KindState::kResting && (wakes || now >= kind->rests_until))
      kind->state = KindState::kSampling;
    kind->offered = 0;
    kind->rested = kind->state == KindState::kResting;
  }
}

void ValueKinds::Offer(Kind& kind, std::string_view value) {
  ++kind.offered;
  if (kind.state != KindState::kSampling) return;
  if (kind.samples.empty()) {
    kind.passed_over = kind.passed_over || samplers_ == kSamplersMax;
    if (samplers_ == kSamplersMax) return;
    ++samplers_;
  }
  kind.samples.Add(value.substr(0, kSampleBytesMax));
  kind.sample_bytes = kind.samples.bytes.capacity();
  if (kind.samples.size() == kSamplesMax || kind.samples.bytes.size() >= kKindSampleBytes)
    AwaitLesson(kind);
}

void ValueKinds::Record(Kind& kind, size_t plain_bytes, size_t stored_bytes) {
  if (kind.state != KindState::kCompressing) return;
  const unsigned doublings = std::min(kind.futile, kDoublingsMax);
  kind.window_plain_bytes += plain_bytes;
  kind.window_stored_bytes += stored_bytes;
  if (++kind.window_values >= kWindowMin << doublings) {
    kind.suspended = static_cast<double>(kind.window_stored_bytes) >
                     kWorse * kind.tested_ratio * static_cast<double>(kind.window_plain_bytes);
    kind.window_values = kind.window_plain_bytes = kind.window_stored_bytes = 0;
  }
  if (++kind.values >= kReviewMin << doublings || kind.suspended) kind.state = KindState::kSampling;
}

void ValueKinds::StopSampling(Kind& kind) {
  if (!kind.samples.empty()) --samplers_;
  kind.samples.Free();
  kind.sample_bytes = 0;
}

void ValueKinds::AwaitLesson(Kind& kind) {
  kind.state = KindState::kLearning;
  kind.sampled_changes = pass_changes_;
  ++learners_;
}

std::optional<TimeMs> ValueKinds::EndPass() {
  std::optional<TimeMs> next;
  const auto need = [&next](TimeMs at) { next = std::min(next.value_or(at), at); };
  for (const std::unique_ptr<Kind>& each : kinds_) {
    Kind& kind = *each;
    if (kind.retries_next) need(pass_began_);
    if (!kind.rested) kind.sampled_values = kind.offered;
    if (kind.rested && kind.seen &&
        (kind.sampled_changes != pass_changes_ || kind.offered > kind.sampled_values))
      need(kind.rests_until);
    if (kind.state != KindState::kSampling) continue;
    if (kind.samples.size() >= options_.samples_min) {
      AwaitLesson(kind);
      continue;
    }
    StopSampling(kind);
    if (kind.dictionary) {
      if (std::exchange(kind.suspended, false)) need(pass_began_);
      kind.state = KindState::kCompressing;
      kind.values = 0;
    } else if (kind.is_new || kind.passed_over) {
      need(pass_began_);
    } else if (!kind.name.empty()) {
      // Remove a kind that has too few values for its own dictionary. They join the shared kind.
      if (std::exchange(kind.seen, false)) need(pass_began_);
    }
  }
  std::erase_if(kinds_, [this](const std::unique_ptr<Kind>& kind) {
    if (kind->seen || kind->state == KindState::kLearning) return false;
    if (kind->dictionary && values_.IsUsed(*kind->dictionary)) return false;
    if (kind->dictionary) values_.Retire(*kind->dictionary);
    return true;
  });
  return next;
}

// Dictionary training

bool ValueKinds::Learn(TimeMs now, bool at_once) {
  if (lesson_ == nullptr) {
    training_kind_ =
        std::find_if(kinds_.begin(), kinds_.end(), [](const std::unique_ptr<Kind>& kind) {
          return kind->state == KindState::kLearning;
        })->get();
    lesson_ = std::make_shared<Training>();
    lesson_->samples = std::exchange(training_kind_->samples, {});
    if (training_kind_->dictionary) lesson_->old = values_.At(*training_kind_->dictionary);
    if (at_once || !options_.offload)
      lesson_->Run();
    else
      options_.offload([lesson = lesson_] { lesson->Run(); });
  }
  if (!lesson_->done.load(std::memory_order_acquire)) return false;
  const std::shared_ptr<Training> lesson = std::exchange(lesson_, nullptr);
  Kind& kind = *std::exchange(training_kind_, nullptr);
  --learners_;
  --samplers_;
  kind.sample_bytes = 0;
  const bool was_suspended = kind.suspended;
  Conclude(kind, *lesson, now);
  return was_suspended || kind.retries_next;
}

void ValueKinds::Conclude(Kind& kind, const Training& lesson, TimeMs now) {
  kind.state = KindState::kCompressing;
  kind.suspended = false;
  kind.values = 0;
  kind.incompressible = std::min(lesson.learned_ratio, lesson.old_ratio) > kUseful;
  const bool is_better =
      lesson.learned_ratio <= (kind.dictionary ? kClearlyBetter * lesson.old_ratio : kUseful);
  const std::optional<uint8_t> added = is_better ? values_.Add(lesson.learned) : std::nullopt;
  if (kind.dictionary && (added || kind.incompressible))
    values_.Retire(*std::exchange(kind.dictionary, std::nullopt));
  if (added) {
    kind.dictionary = added;
    kind.tested_ratio = lesson.learned_ratio;
    kind.futile = 0;
    kind.retries_next = true;
    return;
  }
  kind.tested_ratio = lesson.old_ratio;
  ++kind.futile;
  if (kind.dictionary) return;
  kind.state = KindState::kResting;
  kind.rests_until =
      now + ((options_.idle_ms.value_or(0) + 1) << std::min(kind.futile, kDoublingsMax - 2));
}

std::vector<std::string> ValueKinds::Incompressible() const {
  std::vector<std::string> names;
  for (const std::unique_ptr<Kind>& kind : kinds_)
    if (kind->incompressible) names.push_back(kind->name);
  return names;
}

size_t ValueKinds::WorkBytes() const {
  return sample_bytes() + (lesson_ == nullptr ? 0 : kLessonBytes);
}

size_t ValueKinds::sample_bytes() const {
  size_t bytes = 0;
  for (const std::unique_ptr<Kind>& kind : kinds_) bytes += kind->sample_bytes;
  return bytes;
}

}  // namespace cloakroom
