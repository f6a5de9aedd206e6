#include "client/cli/table/duplicates.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/cli/table/requests.h"
#include "store/base/hash.h"
#include "store/rows/folding.h"
#include "store/rows/unique_value.h"

namespace cloakroom::tables {
namespace {

/// Returns an index key for each unique field of a row. Fails if the server would reject a value.
Result<std::vector<std::string>> UniqueKeysOf(const Row& row) {
  std::vector<std::string> keys;
  for (const auto& [name, value] : row.fields) {
    if (!IsUniqueField(name)) continue;
    TRY(const std::optional<RowKey> key, IndexKey("-", name, value));
    TRY_VOID(CheckPortable(name, value));
    if (key) keys.push_back(Request({name, key->bytes}));
  }
  return keys;
}

}  // namespace

Result<void> Duplicates::Add(const Row& row) {
  is_refused_.resize(row.number + 1);
  uint64_t hash = 0;
  if (!row.other.empty()) {
    has_pairs_ = true;
    if (row.state != State::kFriends)
      hash = HashBytes(row.state == State::kSent ? row.id : row.other, 0);
    return ids_.Add(Request({std::min(row.id, row.other), std::max(row.id, row.other)}), row.line,
                    hash, row.number);
  }
  if (checks_values_) {
    const auto keys = UniqueKeysOf(row);
    is_refused_[row.number] = !keys;
    if (!keys) return {};
    for (const std::string& key : *keys)
      TRY_VOID(values_.Add(key, row.line, HashBytes(row.id, 0), row.number));
  }
  for (const auto& [name, value] : row.fields) hash += HashBytes(value, HashBytes(name, 0));
  return ids_.Add(row.id, row.line, hash, row.number);
}

Result<std::string> Duplicates::Compare() {
  std::string remark;
  TRY_VOID(ids_.ForEach([&](std::span<const KeyGroups::Item> group) -> Result<void> {
    for (const KeyGroups::Item& item : group.subspan(1)) {
      if (item.hash != group.front().hash)
        Refuse(item.row, {group.front().line, ""});
      else if (remark.empty() && !has_pairs_)
        remark = fmt::format(
            "line {} is a duplicate of line {}, with the id {}; such rows give one user", item.line,
            group.front().line, Quoted(item.key));
    }
    return {};
  }));
  TRY_VOID(values_.ForEach([&](std::span<const KeyGroups::Item> group) -> Result<void> {
    const KeyGroups::Item* holder = nullptr;
    for (const KeyGroups::Item& item : group) {
      if (is_refused_[item.row]) continue;
      if (holder == nullptr) holder = &item;
      if (item.hash != holder->hash)
        Refuse(item.row, {holder->line, std::string(ArgsOf(item.key).front())});
    }
    return {};
  }));
  return remark;
}

void Duplicates::Refuse(uint64_t row, Conflict conflict) {
  constexpr size_t kConflictsMax = 1000;
  is_refused_[row] = true;
  conflicts_.emplace(row, std::move(conflict));
  if (conflicts_.size() > kConflictsMax) conflicts_.erase(std::prev(conflicts_.end()));
}

std::string Duplicates::FaultOf(const Row& row, const Columns& columns) const {
  if (row.number >= is_refused_.size() || !is_refused_[row.number]) return "";
  if (const auto keys = UniqueKeysOf(row); !keys)
    return fmt::format("line {}: {}", row.line, keys.error().message);
  std::string earlier = "an earlier line";
  if (const auto found = conflicts_.find(row.number); found != conflicts_.end()) {
    earlier += fmt::format(" (line {})", found->second.earlier_line);
    for (const auto& [name, value] : row.fields) {
      if (name.empty() || name != found->second.field) continue;
      const auto column = std::ranges::find(columns.names, name) - columns.names.begin();
      return fmt::format("line {}, {}: another user has the value {}, on {}", row.line,
                         columns.Describe(static_cast<size_t>(column)), Quoted(value), earlier);
    }
  }
  if (has_pairs_)
    return fmt::format("line {}: {} has another state for {} and {}", row.line, earlier,
                       Quoted(row.id), Quoted(row.other));
  return fmt::format("line {}, {}: {} has other fields for the id {}", row.line,
                     columns.Describe(columns.id), earlier, Quoted(row.id));
}

}  // namespace cloakroom::tables
