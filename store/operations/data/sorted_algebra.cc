#include "store/operations/data/sorted_algebra.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <cmath>
#include <optional>

#include "store/base/hash.h"
#include "store/collections/set_value.h"
#include "store/collections/sorted_value.h"
#include "store/collections/value_types.h"

namespace cloakroom {
namespace {

using MemberPlaces = absl::flat_hash_map<std::string_view, size_t, KeyedHash>;

bool IsPlainSet(const WeightedSet& set) {
  return set.entry != nullptr && set.entry->type() == ValueType::kSet;
}

/// Visits members until `visit` returns false. The members stay valid for the lifetime of `names`.
void WhileScored(const WeightedSet& set, MemberList& names, FunctionRef<bool(Scored)> visit,
                 bool descends = false) {
  if (!IsPlainSet(set)) {
    const ItemView items(set.entry);
    return items.While(items.all(), descends,
                       [&visit](std::string_view item) { return visit(Scored::Of(item)); });
  }
  bool goes_on = true;
  uint64_t cursor = 0;
  do {
    cursor = SetScan(*set.entry, cursor, [&](std::string_view member) {
      names.Add(*set.entry, member);
      goes_on = goes_on && visit({names.views().back(), 1});
    });
  } while (cursor != 0 && goes_on);
}

std::optional<double> ScoreIn(const WeightedSet& set, std::string_view member) {
  if (!IsPlainSet(set)) return SortedScore(set.entry, member);
  return SetContains(*set.entry, member) ? std::optional(1.0) : std::nullopt;
}

double ZeroIfNan(double score) { return std::isnan(score) ? 0 : score; }

double Weighted(double score, const WeightedSet& set, Aggregate aggregate) {
  return aggregate == Aggregate::kCount ? set.weight : score * set.weight;
}

double Aggregated(double total, double score, Aggregate aggregate) {
  if (aggregate == Aggregate::kMin) return score < total ? score : total;
  if (aggregate == Aggregate::kMax) return score > total ? score : total;
  return ZeroIfNan(total + score);
}

/// Orders the sets as Redis does, because floating-point sums depend on the order of addition.
void PutSmallestFirst(std::vector<WeightedSet>& sets) {
  std::vector<std::pair<size_t, size_t>> order;  // pairs of set size and original index
  order.reserve(sets.size());
  for (const WeightedSet& set : sets) order.emplace_back(set.size(), order.size());
  std::sort(order.begin(), order.end());
  const std::vector<WeightedSet> given = sets;
  for (size_t i = 0; i < sets.size(); ++i) sets[i] = given[order[i].second];
}

void PutInOrder(ScoredList& list) {
  std::vector<Scored>& members = list.members;
  if (!std::is_sorted(members.begin(), members.end())) std::sort(members.begin(), members.end());
}

}  // namespace

size_t WeightedSet::size() const {
  return entry == nullptr ? 0 : TypeOf(entry->type()).Size(*entry, kBeforeAllDeadlines);
}

ScoredList UniteScores(std::vector<WeightedSet> sets, Aggregate aggregate, uint64_t seed) {
  PutSmallestFirst(sets);
  ScoredList result;
  MemberPlaces places(sets.back().size(), KeyedHash{seed});
  for (const WeightedSet& set : sets) {
    WhileScored(set, result.names, [&](Scored each) {
      each.score = ZeroIfNan(Weighted(each.score, set, aggregate));
      const auto [place, is_new] = places.try_emplace(each.member, result.members.size());
      if (is_new) result.members.push_back(each);
      double& score = result.members[place->second].score;
      if (!is_new) score = Aggregated(score, each.score, aggregate);
      return true;
    });
  }
  PutInOrder(result);
  return result;
}

ScoredList IntersectScores(std::vector<WeightedSet> sets, Aggregate aggregate) {
  PutSmallestFirst(sets);
  ScoredList result;
  WhileScored(sets[0], result.names, [&](Scored each) {
    each.score = ZeroIfNan(Weighted(each.score, sets[0], aggregate));
    for (size_t i = 1; i < sets.size(); ++i) {
      const std::optional<double> score = ScoreIn(sets[i], each.member);
      if (!score) return true;
      each.score = Aggregated(each.score, Weighted(*score, sets[i], aggregate), aggregate);
    }
    result.members.push_back(each);
    return true;
  });
  PutInOrder(result);
  return result;
}

// Starts at the highest scores, as Redis does, and so reaches the limit as early on the same data.
size_t CountCommon(std::vector<WeightedSet> sets, size_t count_max) {
  PutSmallestFirst(sets);
  MemberList names;
  size_t count = 0;
  const auto counts = [&](Scored each) {
    const auto has_it = [&](const WeightedSet& set) {
      return ScoreIn(set, each.member).has_value();
    };
    if (std::all_of(sets.begin() + 1, sets.end(), has_it)) ++count;
    return count < count_max;
  };
  WhileScored(sets[0], names, counts, /*descends=*/true);
  return count;
}

// Each subtracted set is either scanned or probed member by member, whichever takes fewer steps.
ScoredList SubtractScores(const std::vector<WeightedSet>& sets, uint64_t seed) {
  ScoredList result;
  const size_t size = sets[0].size();
  MemberPlaces walked(0, KeyedHash{seed});
  std::vector<WeightedSet> asked;
  for (size_t i = 1; i < sets.size(); ++i) {
    if (sets[i].size() >= size) {
      asked.push_back(sets[i]);
      continue;
    }
    WhileScored(sets[i], result.names, [&walked](Scored each) {
      walked.try_emplace(each.member);
      return true;
    });
  }
  WhileScored(sets[0], result.names, [&](Scored each) {
    const auto has_it = [&](const WeightedSet& set) {
      return ScoreIn(set, each.member).has_value();
    };
    if (!walked.contains(each.member) && std::ranges::none_of(asked, has_it))
      result.members.push_back(each);
    return true;
  });
  PutInOrder(result);
  return result;
}

}  // namespace cloakroom
