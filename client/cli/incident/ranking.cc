#include "client/cli/incident/ranking.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace cloakroom::incident {
namespace {

std::pair<uint32_t, uint32_t> ScoreOf(const Ranking::Row& row) { return {row.users, row.sessions}; }

}  // namespace

void Ranking::Add(std::string_view key, uint64_t hash, bool is_new_user) {
  if (counts_.size() >= keys_max_ && !counts_.contains(hash)) ForgetRareKeys();
  const auto [found, is_new_key] = counts_.try_emplace(hash, Counts{.error_max = error_max_});
  Counts& counts = found->second;
  counts.users += is_new_user || is_new_key ? 1 : 0;
  ++counts.sessions;
  auto row = std::ranges::find(top_, hash, &Row::hash);
  if (row == top_.end()) {
    if (top_.size() < kRows) top_.emplace_back();
    row = std::ranges::min_element(top_, {}, ScoreOf);
    if (ScoreOf(*row) >= std::pair(counts.users, counts.sessions)) return;
    row->key = key;
    row->hash = hash;
  }
  row->users = counts.users;
  row->sessions = counts.sessions;
}

void Ranking::ForgetRareKeys() {
  // Build a new table, because erasing in place would leave tombstones that make it grow.
  while (counts_.size() > std::max(keys_max_ / 2, kRows)) {
    ++error_max_;
    absl::flat_hash_map<uint64_t, Counts> kept;
    for (const auto& [hash, counts] : counts_)
      if (counts.users + counts.error_max > error_max_) kept.emplace(hash, counts);
    for (const Row& row : top_) kept.emplace(row.hash, counts_.at(row.hash));
    counts_ = std::move(kept);
  }
}

std::vector<Ranking::Row> Ranking::Top() const {
  std::vector<Row> rows = top_;
  std::ranges::sort(rows, {}, &Row::key);
  std::ranges::stable_sort(rows, std::greater(), ScoreOf);
  return rows;
}

}  // namespace cloakroom::incident
