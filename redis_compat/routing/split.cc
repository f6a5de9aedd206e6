#include "redis_compat/routing/split.h"

#include <algorithm>
#include <map>
#include <utility>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

/// Builds the part of a split command that has only the `chosen` keys. `keys` holds the argument
/// indexes of all keys, and `chosen` holds indexes into `keys`.
CommandPart PartWithKeys(const CommandSpec& spec, Args args, const std::vector<size_t>& keys,
                         std::vector<size_t> chosen) {
  const auto step = static_cast<size_t>(std::max(spec.keys.step, 1));
  std::vector<std::string_view> its;
  its.reserve(args.size() - (keys.size() - chosen.size()) * step);
  for (size_t i = 0; i < keys.front(); ++i) its.push_back(args[i]);
  for (const size_t key : chosen)
    for (size_t i = 0; i < step; ++i) its.push_back(args[keys[key] + i]);
  for (size_t i = keys.back() + step; i < args.size(); ++i) its.push_back(args[i]);
  return {SlotOf(args[keys[chosen.front()]]), std::move(its), std::move(chosen)};
}

}  // namespace

std::vector<CommandPart> SplitBySlot(const CommandSpec& spec, Args args) {
  std::vector<size_t> keys;
  (void)FindKeys(spec, args, keys);
  std::map<uint32_t, std::vector<size_t>> by_slot;
  for (size_t i = 0; i < keys.size(); ++i) by_slot[SlotOf(args[keys[i]])].push_back(i);
  std::vector<CommandPart> parts;
  parts.reserve(by_slot.size());
  for (auto& [slot, chosen] : by_slot)
    parts.push_back(PartWithKeys(spec, args, keys, std::move(chosen)));
  return parts;
}

std::vector<CommandPart> SplitCountedKeys(const CommandSpec& spec, Args args) {
  std::vector<size_t> keys;
  (void)FindKeys(spec, args, keys);
  std::vector<CommandPart> parts;
  parts.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i)
    parts.emplace_back(PartWithKeys(spec, args, keys, {i})).args[keys.front() - 1] = "1";
  return parts;
}

}  // namespace cloakroom
