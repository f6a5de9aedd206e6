#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/keyspace/compress_options.h"
#include "store/table/compressed_values.h"

namespace cloakroom {

/// The prefix that `key` probably shares with the keys of similar values, such as `sess:` or
/// `shop:cache:`. It ends before the first part that looks like an id.
[[nodiscard]] std::string_view KeyPrefix(std::string_view key);

/// Groups idle values into kinds, and trains a compression dictionary for each. A kind is a
/// namespace, or a type with a key prefix. Rare kinds and those beyond kKindsMax share the kind
/// with the empty name.
///
///   sampling --> learning --> compressing --> (now and then, or if it gets worse) sampling
///                   |
///                   +--> resting, because the values do not shrink --> sampling
///
/// The compressor supplies values during a pass over all entries. Kinds are removed only at the
/// end of a pass.
class ValueKinds {
 public:
  static constexpr size_t kKindsMax = 32;

  struct Kind;

  ValueKinds(CompressedValues& values, const CompressOptions& options);
  ~ValueKinds();

  ///   changes  the total of IdleCompressor::RecordChanges
  ///   wakes    returns all resting kinds to sampling
  void BeginPass(TimeMs now, uint64_t changes, bool wakes);
  /// The kind of an idle value.
  ///   counts  false if this pass has already looked up the same value
  [[nodiscard]] Kind& Of(ValueType type, std::string_view name, bool counts);
  /// The dictionary for this kind, or nullopt if its values are currently not compressed.
  [[nodiscard]] static std::optional<uint8_t> DictionaryOf(const Kind& kind);
  /// Whether values that did not shrink get another try, because the kind has a new dictionary.
  [[nodiscard]] static bool Retries(const Kind& kind);
  /// Offers an idle value as a training sample, whether or not it is then compressed.
  void Offer(Kind& kind, std::string_view value);
  /// Records a value's size before and after compression.
  void Record(Kind& kind, size_t plain_bytes, size_t stored_bytes);
  /// Returns when the next pass is needed, or nullopt if only after the keyspace changes.
  [[nodiscard]] std::optional<TimeMs> EndPass();

  /// Starts training for the next kind, or installs the result of a finished training.
  ///   at_once  train on this thread
  ///   returns  whether the result calls for another pass
  [[nodiscard]] bool Learn(TimeMs now, bool at_once);
  /// Whether any kind is training or waiting to train.
  [[nodiscard]] bool learns() const { return learners_ > 0; }
  void Clear();

  /// The names of the kinds whose values do not shrink.
  [[nodiscard]] std::vector<std::string> Incompressible() const;
  [[nodiscard]] size_t sample_bytes() const;
  /// The memory of the samples, plus an upper bound for the running training.
  [[nodiscard]] size_t WorkBytes() const;

 private:
  struct Training;
  /// Counts a name that has no kind yet. Names that collide decrement each other's count.
  struct Candidate {
    uint32_t hash = 0;
    uint32_t count = 0;
  };

  [[nodiscard]] Kind* Find(ValueType type, std::string_view name);
  [[nodiscard]] Kind& Make(ValueType type, std::string_view name);
  [[nodiscard]] bool HasCapacityForKind() const;
  [[nodiscard]] bool IsCommon(ValueType type, std::string_view name);
  void StopSampling(Kind& kind);
  void AwaitLesson(Kind& kind);
  void Conclude(Kind& kind, const Training& lesson, TimeMs now);

  CompressedValues& values_;
  const CompressOptions& options_;
  std::vector<std::unique_ptr<Kind>> kinds_;
  std::array<Candidate, 512> candidates_{};
  TimeMs pass_began_ = 0;
  uint64_t pass_changes_ = 0;
  size_t samplers_ = 0;               // kinds that hold samples
  size_t learners_ = 0;               // kinds that hold enough samples to train
  std::shared_ptr<Training> lesson_;  // the running training, or nullptr
  Kind* training_kind_ = nullptr;     // the kind that is being trained
};

}  // namespace cloakroom
