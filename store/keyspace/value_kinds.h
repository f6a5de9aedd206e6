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

/// The start of `key` that it probably shares with the keys of similar values, such as `sess:` or
/// `shop:cache:`. It ends before the first part that looks like an id.
[[nodiscard]] std::string_view KeyPrefix(std::string_view key);

/// Sorts idle values into kinds, and gets each kind a dictionary. A kind is a namespace, or a type
/// with a key prefix. Rare ones, and those beyond kKindsMax, share the kind with the empty name.
///
///   sampling --> learning --> compressing --> (now and then, or if it gets worse) sampling
///                   |
///                   +--> resting, because the values do not shrink --> sampling
///
/// A walk over all entries, a pass, shows it the values. A kind lives until the end of a pass.
class ValueKinds {
 public:
  static constexpr size_t kKindsMax = 32;

  struct Kind;

  ValueKinds(CompressedValues& values, const CompressOptions& options);
  ~ValueKinds();

  ///   changes  see Keyspace::Impl::changes
  ///   wakes    ends the rest of all kinds
  void BeginPass(TimeMs now, uint64_t changes, bool wakes);
  /// The kind of an idle value.
  ///   counts  false: this pass has asked about the same value before
  [[nodiscard]] Kind& Of(ValueType type, std::string_view name, bool counts);
  /// The dictionary with which values of this kind are compressed. No value: none is at present.
  [[nodiscard]] static std::optional<uint8_t> DictionaryOf(const Kind& kind);
  /// Whether values that did not shrink get another try, because the kind has a new dictionary.
  [[nodiscard]] static bool Retries(const Kind& kind);
  /// Shows the kind an idle value, before it is compressed or in place of that.
  void Offer(Kind& kind, std::string_view value);
  /// Says how many bytes a value has taken before and after it was compressed.
  void Note(Kind& kind, size_t plain_bytes, size_t stored_bytes);
  /// Returns when the kinds need the next pass. No value: when the keyspace has changed.
  [[nodiscard]] std::optional<TimeMs> EndPass();

  /// Takes over what was learned, and begins to learn for the next kind.
  ///   at_once  learns on this thread
  ///   returns  whether values wait for a pass because of it
  [[nodiscard]] bool Learn(TimeMs now, bool at_once);
  /// Whether a kind learns, or waits for its turn to.
  [[nodiscard]] bool learns() const { return learners_ > 0; }
  /// Forgets all kinds.
  void Clear();

  /// The names of the kinds whose values do not shrink.
  [[nodiscard]] std::vector<std::string> Incompressible() const;
  [[nodiscard]] size_t sample_bytes() const;
  /// The memory of the samples, and the most that the lesson under way takes.
  [[nodiscard]] size_t WorkBytes() const;

 private:
  struct Lesson;
  /// Counts a name that has no kind. Names that share a place take counts from each other.
  struct Candidate {
    uint32_t hash = 0;
    uint32_t count = 0;
  };

  [[nodiscard]] Kind* Find(ValueType type, std::string_view name);
  [[nodiscard]] Kind& Make(ValueType type, std::string_view name);
  [[nodiscard]] bool HasRoomForKind() const;
  [[nodiscard]] bool IsCommon(ValueType type, std::string_view name);
  void StopSampling(Kind& kind);
  void AwaitLesson(Kind& kind);
  void Conclude(Kind& kind, const Lesson& lesson, TimeMs now);

  CompressedValues& values_;
  const CompressOptions& options_;
  std::vector<std::unique_ptr<Kind>> kinds_;
  std::array<Candidate, 512> candidates_{};
  TimeMs pass_began_ = 0;
  uint64_t pass_changes_ = 0;
  size_t samplers_ = 0;             // kinds that hold samples
  size_t learners_ = 0;             // those of them that have enough
  std::shared_ptr<Lesson> lesson_;  // nullptr: nothing is being learned
  Kind* pupil_ = nullptr;           // whose lesson it is
};

}  // namespace cloakroom
