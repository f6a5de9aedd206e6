#pragma once

#include <array>
#include <cstddef>
#include <span>

#include "store/op/op_reader.h"
#include "store/table/element.h"

namespace cloakroom {

/// Consecutive elements of an op or a snapshot. A large collection takes them together, so that it
/// can prefetch for them, and fill whole leaves if they are sorted.
using ElementRun = std::span<const Element>;
inline constexpr size_t kRunElementsMax = 256;

/// Calls `take` with runs of at most kRunElementsMax, for the rest of an op's `elements`.
template <typename Take>
void ForEachRun(ElementReader elements, bool has_values, const Take& take) {
  const auto next = [&] { return Element{elements.Next(), has_values ? elements.Next() : ""}; };
  // Most ops are short, and need not pay for initializing the array.
  constexpr int kSingles = 4;
  for (int i = 0; i < kSingles && elements.more(); ++i) {
    const Element single = next();
    take(ElementRun(&single, 1));
  }
  if (!elements.more()) return;
  for (std::array<Element, kRunElementsMax> run; elements.more();) {
    size_t count = 0;
    while (count < run.size() && elements.more()) run[count++] = next();
    take(ElementRun(run.data(), count));
  }
}

}  // namespace cloakroom
