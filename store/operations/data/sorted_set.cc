#include "store/operations/data/sorted_set.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cmath>
#include <unordered_set>

#include "store/base/hash.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/sampling.h"

namespace cloakroom {
namespace {

/// Adds an op that stores `members` in the sorted set. For the first `in_listpack` members, a score
/// of -0 becomes 0, because Redis preserves the sign only in a skiplist.
void AddScores(const LocatedKey& at, std::span<const Scored> members, size_t in_listpack,
               WriteBatch& batch) {
  static constexpr double kZero = 0;
  const auto value_of = [end = members.data() + in_listpack](const Scored& each) {
    return Scored::ValueOf(&each < end && each.score == 0 ? kZero : each.score);
  };
  if (members.size() == 1)
    return batch.SortedAdd(at.db, at.key, {{members[0].member, value_of(members[0])}});
  std::vector<std::string_view> strings;
  strings.reserve(2 * members.size());
  for (const Scored& each : members) strings.insert(strings.end(), {each.member, value_of(each)});
  batch.SortedAdd(at.db, at.key, strings);
}

/// Applies `rules` to a member with score `old` and updates the counts in `put`. Returns whether
/// the member changes.
bool Decide(Scored& next, std::optional<double> old, const ScoreRules& rules, ScoresPut& put) {
  if (old ? rules.only_new : rules.only_present) return false;
  if (old && rules.increments) next.score += *old;
  if (old &&
      ((rules.only_greater && next.score <= *old) || (rules.only_less && next.score >= *old)))
    return false;
  put.score = next.score;
  if (old == next.score) return false;
  ++(old ? put.changed : put.added);
  return true;
}

/// Counts the members below `bound`. With `and_equal`, also counts members equal to it.
size_t CountBelow(const ItemView& set, const MemberBound& bound, bool and_equal) {
  if (bound.kind == MemberBound::Kind::kBeforeAll) return 0;
  if (bound.kind == MemberBound::Kind::kAfterAll) return set.size();
  return set.CountBefore(NAN, [&](std::string_view item) {
    return and_equal ? Scored::MemberOf(item) <= bound.member
                     : Scored::MemberOf(item) < bound.member;
  });
}

size_t CountBelow(const ItemView& set, const ScoreBound& bound, bool and_equal) {
  return set.CountBefore(bound.score, [&](std::string_view item) {
    return and_equal ? Scored::ScoreOf(item) <= bound.score : Scored::ScoreOf(item) < bound.score;
  });
}

ItemRange FromTo(size_t first, size_t end) { return {first, end - std::min(first, end)}; }

}  // namespace

size_t ListpackPrefix(const Entry* set, std::span<const Scored> members,
                      const CompactLimits& limits) {
  if (set != nullptr && set->encoding() != Encoding::kPlain) return 0;
  size_t count = 0;
  while (count < members.size() && count < limits.sorted_entries_max &&
         members[count].member.size() <= limits.sorted_member_bytes_max)
    ++count;
  return count;
}

Result<ScoresPut> PutScores(const LocatedKey& at, std::span<const Scored> members,
                            const ScoreRules& rules, const CompactLimits& limits,
                            WriteBatch& batch) {
  ScoresPut put;
  if (members.size() == 1) {
    Scored next = members[0];
    const bool changes = Decide(next, SortedScore(at.entry, next.member), rules, put);
    if (std::isnan(next.score))
      return Fail(Code::kInvalid, "resulting score is not a number (NaN)");
    if (changes) AddScores(at, {&next, 1}, ListpackPrefix(at.entry, {&next, 1}, limits), batch);
    return put;
  }
  // Track pending scores, because a member may be repeated and the batch is not applied yet.
  absl::flat_hash_map<std::string_view, size_t, KeyedHash> places(members.size(),
                                                                  KeyedHash{at.key.position.hash});
  std::vector<Scored> changes;
  for (Scored next : members) {
    const auto place = places.find(next.member);
    const bool is_repeat = place != places.end();
    const auto old = is_repeat ? changes[place->second].score : SortedScore(at.entry, next.member);
    if (!Decide(next, old, rules, put)) continue;
    if (is_repeat) {
      changes[place->second] = next;
    } else {
      places.emplace(next.member, changes.size());
      changes.push_back(next);
    }
  }
  AddScores(at, changes, ListpackPrefix(at.entry, changes, limits), batch);
  return put;
}

size_t RemoveScores(const LocatedKey& at, std::span<const std::string_view> members,
                    WriteBatch& batch) {
  FirstOccurrences occurrences(members, 1, at.key.position.hash);
  std::vector<std::string_view> present;
  for (size_t i = 0; i < members.size(); ++i)
    if (occurrences.IsFirst(i) && SortedScore(at.entry, members[i])) present.push_back(members[i]);
  batch.SortedRemove(at.db, at.key, present);
  return present.size();
}

void StoreScores(const LocatedKey& at, std::span<const Scored> members, const CompactLimits& limits,
                 WriteBatch& batch) {
  if (at.entry != nullptr) batch.Delete(at.db, at.key);
  const bool is_listpack = ListpackPrefix(nullptr, members, limits) == members.size();
  AddScores(at, members, is_listpack ? members.size() : 0, batch);
}

ItemRange RanksBetween(const ItemView& set, ScoreBound min, ScoreBound max) {
  return FromTo(CountBelow(set, min, min.excluded), CountBelow(set, max, !max.excluded));
}

ItemRange RanksBetween(const ItemView& set, MemberBound min, MemberBound max) {
  return FromTo(CountBelow(set, min, min.kind == MemberBound::Kind::kExcluded),
                CountBelow(set, max, max.kind == MemberBound::Kind::kIncluded));
}

std::vector<Scored> SampleScores(const ItemView& set, size_t count, RandomBits random) {
  std::vector<Scored> sample;
  std::unordered_set<size_t> ranks;
  const auto pick = [&] {
    const size_t rank = ScaleBits(random(), set.size());
    const bool is_new = ranks.insert(rank).second;
    if (is_new) sample.push_back(Scored::Of(set.At(rank)));
    return is_new;
  };
  if (IsSmallPart(count, set.size()) && PickDistinct(count, pick)) return sample;
  sample.clear();
  SelectionSampler sampler(count, set.size());
  set.ForEach(set.all(), true, [&](std::string_view item) {
    if (sampler.Take(random)) sample.push_back(Scored::Of(item));
  });
  return sample;
}

}  // namespace cloakroom
