// The search is that of Wing and Gong. It remembers the states that it has visited, as Lowe's does.

#include "tests/sim/linearizability.h"

#include <fmt/format.h>

#include <algorithm>
#include <compare>
#include <map>
#include <set>
#include <utility>

namespace cloakroom {
namespace {

/// Decides about the operations without an answer. One whose value was seen has taken effect before
/// that was answered. The others are dropped, because no order needs them.
void SettleUnanswered(std::vector<KeyOperation>& history) {
  std::map<uint64_t, KeyOperation*> writers;
  for (KeyOperation& each : history)
    if (each.answered_ms == KeyOperation::kNever && each.wrote) writers[*each.wrote] = &each;
  for (bool changes = true; std::exchange(changes, false);) {
    for (const KeyOperation& each : history) {
      const auto writer = each.saw ? writers.find(*each.saw) : writers.end();
      if (writer == writers.end()) continue;
      const int64_t latest_ms = std::max(each.answered_ms, writer->second->invoked_ms);
      if (latest_ms >= writer->second->answered_ms) continue;
      writer->second->answered_ms = latest_ms;
      changes = true;
    }
  }
  std::erase_if(history, [](const auto& each) { return each.answered_ms == KeyOperation::kNever; });
}

/// The beginning of an order. It has all operations before `next`, except those in `open`.
struct Prefix {
  size_t next = 0;
  uint64_t value = 0;
  std::vector<size_t> open;
  friend auto operator<=>(const Prefix&, const Prefix&) = default;
};

/// Opens the operations that may come next: no open one was answered before they were invoked.
///   returns  the open operation that was answered first
size_t Open(const std::vector<KeyOperation>& history, Prefix& prefix) {
  const auto answer_of = [&history](size_t i) { return history[i].answered_ms; };
  if (prefix.open.empty()) prefix.open.push_back(prefix.next++);
  size_t first = *std::ranges::min_element(prefix.open, {}, answer_of);
  while (prefix.next < history.size() && history[prefix.next].invoked_ms <= answer_of(first)) {
    if (answer_of(prefix.next) < answer_of(first)) first = prefix.next;
    prefix.open.push_back(prefix.next++);
  }
  return first;
}

std::string Text(const KeyOperation& operation) {
  std::string text =
      fmt::format("the command from {} to {} ms", operation.invoked_ms, operation.answered_ms);
  if (operation.saw) text += fmt::format(", which saw {}", *operation.saw);
  if (operation.wrote) text += fmt::format(", which wrote {}", *operation.wrote);
  return text;
}

}  // namespace

std::string CheckLinearizable(std::vector<KeyOperation> history) {
  SettleUnanswered(history);
  std::ranges::stable_sort(history, {}, &KeyOperation::invoked_ms);
  std::set<Prefix> visited;
  std::vector<Prefix> stack(1);
  size_t stuck = 0;  // the latest operation that any order had to take next
  while (!stack.empty()) {
    Prefix prefix = std::move(stack.back());
    stack.pop_back();
    if (prefix.open.empty() && prefix.next == history.size()) return {};
    const size_t first = Open(history, prefix);
    if (!visited.insert(prefix).second) continue;
    if (visited.size() == 1 || history[first].answered_ms > history[stuck].answered_ms)
      stuck = first;
    for (const size_t i : prefix.open) {
      const KeyOperation& operation = history[i];
      if (operation.saw.value_or(prefix.value) != prefix.value) continue;
      Prefix& longer = stack.emplace_back(prefix);
      std::erase(longer.open, i);
      longer.value = operation.wrote.value_or(prefix.value);
      if (!operation.wrote) break;  // a read that fits now takes no choice away
    }
  }
  return Text(history[stuck]);
}

}  // namespace cloakroom
