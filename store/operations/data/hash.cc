#include "store/operations/data/hash.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>

#include "store/base/number.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/sampling.h"

namespace cloakroom {
namespace {

std::optional<std::string_view> Get(const LocatedKey& at, std::string_view field, TimeMs now) {
  return at.entry == nullptr ? std::nullopt : HashGet(*at.entry, field, now);
}

void SetOne(const LocatedKey& at, std::string_view field, std::string_view value, TimeMs now,
            WriteBatch& batch) {
  const std::string_view pair[] = {field, value};
  ReplaceValues(at, pair, now, batch);
}

}  // namespace

size_t SetFields(const LocatedKey& at, std::span<const std::string_view> fields_values, TimeMs now,
                 WriteBatch& batch) {
  batch.HashSet(at.db, at.key, fields_values);
  if (fields_values.size() == 2) return Get(at, fields_values[0], now) ? 0 : 1;

  size_t created = 0;
  FirstOccurrences occurrences(fields_values, 2, at.key.position.hash);
  for (size_t i = 0; i < fields_values.size(); i += 2) {
    if (occurrences.IsFirst(i) && !Get(at, fields_values[i], now)) ++created;
  }
  return created;
}

void ReplaceValues(const LocatedKey& at, std::span<const std::string_view> fields_values,
                   TimeMs now, WriteBatch& batch) {
  batch.HashSet(at.db, at.key, fields_values);
  if (at.entry == nullptr || !HasFieldDeadlines(*at.entry, now)) return;
  std::vector<FieldDeadline> kept;
  for (size_t i = 0; i < fields_values.size(); i += 2) {
    const std::optional<Element> old = HashFind(*at.entry, fields_values[i], now);
    if (old && old->deadline != kNoDeadline) kept.push_back({fields_values[i], old->deadline});
  }
  batch.HashSetDeadlines(at.db, at.key, kept);
}

bool SetFieldIfAbsent(const LocatedKey& at, std::string_view field, std::string_view value,
                      TimeMs now, WriteBatch& batch) {
  if (Get(at, field, now)) return false;
  SetOne(at, field, value, now, batch);
  return true;
}

size_t DeleteFields(const LocatedKey& at, std::span<const std::string_view> fields, TimeMs now,
                    WriteBatch& batch) {
  if (at.entry == nullptr) return 0;
  std::vector<std::string_view> found;
  found.reserve(fields.size());
  FirstOccurrences occurrences(fields, 1, at.key.position.hash);
  for (size_t i = 0; i < fields.size(); ++i) {
    if (occurrences.IsFirst(i) && HashGet(*at.entry, fields[i], now)) found.push_back(fields[i]);
  }
  if (!HashExceeds(*at.entry, found.size(), now)) {
    batch.Delete(at.db, at.key);
  } else {
    batch.HashDelete(at.db, at.key, found);
  }
  return found.size();
}

Result<int64_t> IncrementField(const LocatedKey& at, std::string_view field, int64_t by, TimeMs now,
                               WriteBatch& batch) {
  int64_t value = 0;
  const auto text = Get(at, field, now);
  if (text && !ParseInteger(*text, value))
    return Fail(Code::kInvalid, "the value is not an integer");
  int64_t sum = 0;
  if (__builtin_add_overflow(value, by, &sum))
    return Fail(Code::kOutOfRange, "the sum does not fit 64 bits");
  const fmt::format_int digits(sum);
  SetOne(at, field, {digits.data(), digits.size()}, now, batch);
  return sum;
}

Result<std::string> IncrementFieldFloat(const LocatedKey& at, std::string_view field,
                                        long double by, TimeMs now, WriteBatch& batch) {
  long double value = 0;
  const auto text = Get(at, field, now);
  if (text && !ParseLongDouble(*text, value))
    return Fail(Code::kInvalid, "the value is not a number");
  value += by;
  if (!std::isfinite(value)) return Fail(Code::kOutOfRange, "the sum is not finite");
  std::string sum = FormatLongDouble(value);
  SetOne(at, field, sum, now, batch);
  return sum;
}

std::vector<Element> SampleFields(const LocatedKey& at, size_t count, TimeMs now,
                                  RandomBits random) {
  std::vector<Element> sample;
  if (at.entry == nullptr) return sample;
  const Entry& entry = *at.entry;
  const size_t size = HashSize(entry, now);
  sample.reserve(std::min(count, size));

  // Each random pick scans a compact hash, so compact hashes are sampled in a single scan instead.
  if (!HashIsCompact(entry) && IsSmallPart(count, size)) {
    Distinct seen(at.key.position.hash);
    const bool done = PickDistinct(count, [&] {
      const Element pair = HashPick(entry, now, random);
      if (!seen.Insert(pair.name)) return false;
      sample.push_back(pair);
      return true;
    });
    if (done) return sample;
    sample.clear();
  }
  SelectionSampler sampler(count, size);
  HashForEach(entry, now, [&](const Element& field) {
    if (sampler.Take(random)) sample.push_back(field);
  });
  return sample;
}

}  // namespace cloakroom
