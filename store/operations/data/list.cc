#include "store/operations/data/list.h"

#include <algorithm>
#include <vector>

namespace cloakroom {

ItemRange RangeBetween(int64_t start, int64_t stop, size_t size) {
  const auto length = static_cast<int64_t>(size);
  start = start < 0 ? std::max<int64_t>(start + length, 0) : start;
  stop = stop < 0 ? stop + length : std::min(stop, length - 1);
  if (start > stop) return {};
  return {static_cast<size_t>(start), static_cast<size_t>(stop - start + 1)};
}

void PushElements(const LocatedKey& at, End end, std::span<const std::string_view> elements,
                  WriteBatch& batch) {
  if (end == End::kBack) return batch.ListSplice(at.db, at.key, WriteBatch::kListEnd, 0, elements);
  if (elements.size() == 1) return batch.ListSplice(at.db, at.key, 0, 0, elements);
  batch.ListSplice(at.db, at.key, 0, 0, std::vector(elements.rbegin(), elements.rend()));
}

void FindElements(const ItemView& list, std::string_view wanted, End from, size_t looked_max,
                  FunctionRef<bool(size_t index)> visit) {
  const bool backwards = from == End::kBack;
  size_t looked = 0;
  list.While(RangeAt(from, looked_max, list.size()), backwards, [&](std::string_view element) {
    ++looked;
    return element != wanted || visit(backwards ? list.size() - looked : looked - 1);
  });
}

size_t RemoveElements(const LocatedKey& at, std::string_view wanted, End from, size_t count_max,
                      WriteBatch& batch) {
  std::vector<ItemRange> runs;
  size_t found = 0;
  FindElements(ItemView(at.entry), wanted, from, SIZE_MAX, [&](size_t index) {
    if (runs.empty() ||
        (index + 1 != runs.back().first && index != runs.back().first + runs.back().count))
      runs.push_back({index, 0});
    runs.back() = {std::min(runs.back().first, index), runs.back().count + 1};
    return ++found < count_max;
  });
  // Remove from back to front, so that no removal shifts the index of a later one.
  if (from == End::kFront) std::reverse(runs.begin(), runs.end());
  for (const ItemRange& run : runs) batch.ListRemove(at.db, at.key, run.first, run.count);
  return found;
}

// Push before popping. Otherwise rotating a one-element list would delete the key and lose its TTL.
std::string_view MoveElement(const LocatedKey& from, End from_end, const LocatedKey& to, End to_end,
                             WriteBatch& batch) {
  const ItemView list(from.entry);
  const size_t index = RangeAt(from_end, 1, list.size()).first;
  const std::string_view element = list.At(index);
  PushElements(to, to_end, {&element, 1}, batch);
  const bool shifts = from.entry == to.entry && to_end == End::kFront;
  batch.ListRemove(from.db, from.key, shifts ? index + 1 : index, 1);
  return element;
}

}  // namespace cloakroom
