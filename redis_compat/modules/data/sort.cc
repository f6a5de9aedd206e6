#include <algorithm>
#include <cerrno>
#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/scratch.h"
#include "redis_compat/routing/slot_rule.h"
#include "store/base/hash.h"
#include "store/collections/element_buffer.h"
#include "store/collections/hash_value.h"
#include "store/collections/item_sequence.h"
#include "store/collections/scored.h"
#include "store/collections/value_types.h"

namespace cloakroom {
namespace {

// Limits the result of SORT STORE. A GET pattern can fetch the same large value for every element,
// so a short command could otherwise exhaust memory.
constexpr size_t kStoredBytesMax = size_t{1} << 30;

struct SortOptions {
  bool descending = false;
  bool alpha = false;
  bool keeps_order = false;  // true if the BY pattern contains no '*'
  int64_t offset = 0;
  int64_t limit = -1;  // the LIMIT count, or negative for no limit
  std::optional<std::string_view> by;
  std::vector<std::string_view> gets;
  std::optional<std::string_view> store;
};

/// Whether every key that the wildcard `pattern` can produce hashes to the same slot as `key`.
bool StaysInSlot(std::string_view pattern, std::string_view key) {
  const std::string_view fixed = pattern.substr(0, pattern.find('*'));
  return FixesSlot(fixed) && SlotOf(fixed) == SlotOf(key);
}

/// Checks that the client may read the keys of the pattern at argument `i`, and that this shard has
/// them.
Result<void> CheckPattern(const CommandContext& ctx, Args args, size_t i, std::string_view option) {
  if (args[i].find('*') != std::string_view::npos && !StaysInSlot(args[i], args[1]) &&
      ctx.executor.forecast().Refuses(ctx.command, Obstacle::kPattern))
    return Fail(
        Code::kInvalid,
        "{} option of SORT denied in Cluster mode when keys formed by the pattern may be in "
        "different slots.",
        option);
  if (ctx.client.auth.rights != nullptr &&
      !MayReadAllKeys(*ctx.client.auth.rights, ctx.command, args))
    return Fail(Code::kInvalid, "{} option of SORT denied due to insufficient ACL permissions.",
                option);
  return {};
}

Result<SortOptions> ParseSortOptions(const CommandContext& ctx, Args args) {
  SortOptions options;
  for (size_t i = 2; i < args.size(); ++i) {
    const size_t more = args.size() - i - 1;
    if (args.Is(i, "ASC") || args.Is(i, "DESC")) {
      options.descending = args.Is(i, "DESC");
    } else if (args.Is(i, "ALPHA")) {
      options.alpha = true;
    } else if (more >= 2 && args.Is(i, "LIMIT")) {
      TRY(options.offset, args.Integer(++i));
      TRY(options.limit, args.Integer(++i));
    } else if (more >= 1 && args.Is(i, "STORE") && (ctx.command.spec->flags & kWrite) != 0) {
      options.store = args[++i];
    } else if (more >= 1 && args.Is(i, "BY")) {
      options.by = args[++i];
      if (args[i].find('*') == std::string_view::npos)
        options.keeps_order = true;
      else
        TRY_VOID(CheckPattern(ctx, args, i, "BY"));
    } else if (more >= 1 && args.Is(i, "GET")) {
      options.gets.push_back(args[++i]);
      TRY_VOID(CheckPattern(ctx, args, i, "GET"));
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  return options;
}

/// Substitutes `element` for the '*' in `pattern`, and looks up the resulting string key, or hash
/// field if the pattern contains "->". The pattern "#" returns the element itself. The view is
/// valid until the next lookup.
std::optional<std::string_view> LookUpPattern(CommandContext& ctx, std::string_view pattern,
                                              std::string_view element) {
  if (pattern == "#") return element;
  const size_t star = pattern.find('*');
  if (star == std::string_view::npos) return std::nullopt;
  size_t arrow = pattern.find("->", star);
  if (arrow == pattern.size() - 2) arrow = std::string_view::npos;
  const std::string key = std::string(pattern.substr(0, arrow)).replace(star, 1, element);
  const Entry* const entry = ctx.Touched(ctx.FindNoTouchNoEvent(ctx.keys.Ref(key)));
  if (entry == nullptr && ctx.events != nullptr && ctx.events->Wants(EventClass::kMiss))
    ctx.Notify(EventClass::kMiss, "keymiss", ctx.events->Keep(key));
  const ValueType type = arrow == std::string_view::npos ? ValueType::kString : ValueType::kHash;
  if (entry == nullptr || entry->type() != type) return std::nullopt;
  if (type == ValueType::kString) return ctx.Plain(entry)->value();
  return HashGet(*ctx.Plain(entry), pattern.substr(arrow + 2), ctx.now);
}

struct SortItem {
  std::string_view element;
  double number = 0;
  // The sort key when both BY and ALPHA are given. Valid only inside SortItems().
  std::optional<std::string_view> text{};
};

Result<void> SortItems(CommandContext& ctx, const SortOptions& options,
                       std::vector<SortItem>& items) {
  GrowingScratch scratch(ctx);
  // Caches each element's sort key, because a list may contain duplicates.
  std::map<std::string_view, std::string> texts;
  for (SortItem& item : items) {
    const auto weight = options.by ? LookUpPattern(ctx, *options.by, item.element) : item.element;
    if (options.alpha && options.by && weight) {
      const auto [text, is_new] = texts.try_emplace(item.element);
      if (is_new) {
        TRY_VOID(scratch.Add(weight->size()));
        text->second = *weight;
      }
      item.text = text->second;
    }
    errno = 0;
    if (!options.alpha && weight &&
        (!ParseLooseDouble(*weight, item.number) || errno == ERANGE ||
         std::fpclassify(item.number) == FP_SUBNORMAL))
      return Fail(Code::kInvalid, "One or more scores can't be converted into double");
  }
  const auto is_less = [&options](const SortItem& a, const SortItem& b) {
    if (options.alpha && options.by) return a.text < b.text;
    return a.number != b.number ? a.number < b.number : a.element < b.element;
  };
  std::stable_sort(items.begin(), items.end(), [&](const SortItem& a, const SortItem& b) {
    return options.descending ? is_less(b, a) : is_less(a, b);
  });
  return {};
}

Result<void> StoreSorted(CommandContext& ctx, std::string_view name, const ElementBuffer& values,
                         Reply& reply) {
  const KeyRef key = ctx.Ref(name);
  const Entry* const before = ctx.FindForWrite(key);
  if (before != nullptr) ctx.batch.Delete(ctx.db(), key);
  TypeOf(ValueType::kList).Put(ctx.db(), key, values.View(), kNoDeadline, ctx.batch);
  if (values.size() > 0)
    ctx.NotifyWrite(EventClass::kList, "sortstore", key, before);
  else if (before != nullptr)
    ctx.Notify(EventClass::kGeneric, "del", key.bytes);
  return reply.Integer(static_cast<int64_t>(values.size()));
}

/// SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE key] ->
/// the sorted elements of a list, set or sorted set, or the values that GET selects. With STORE,
/// returns the number of elements stored. Also handles SORT_RO.
Result<void> Sort(CommandContext& ctx, Args args, Reply& reply) {
  TRY(SortOptions options, ParseSortOptions(ctx, args));
  const Entry* const entry = ctx.FindForRead(ctx.Ref(args[1]));
  const ValueType type = entry == nullptr ? ValueType::kList : entry->type();
  if (type != ValueType::kSet && !IsSequence(type)) return Fail(Code::kWrongType, "");
  // A set's iteration order differs between servers, so sort it anyway if the result is stored or
  // returned to a script.
  if (options.keeps_order && type == ValueType::kSet &&
      (options.store || ctx.client.origin.is_script)) {
    options.keeps_order = false;
    options.alpha = true;
    options.by.reset();
  }
  const size_t size = entry == nullptr ? 0 : TypeOf(type).Size(*entry, ctx.now);
  size_t first = std::min<size_t>(std::max<int64_t>(options.offset, 0), size);
  const size_t count = std::min(static_cast<size_t>(options.limit), size - first);
  if (entry != nullptr && !(options.keeps_order && IsSequence(type)))
    TRY_VOID(
        CheckScratch(ctx, 2 * size * kScratchBytesPerElement + 3 * ctx.keys.EntryBytes(*entry)));
  ElementBuffer elements;
  std::vector<SortItem> items;
  // If no sorting is needed, read only the requested range.
  if (options.keeps_order && IsSequence(type)) {
    TRY_VOID(CheckScratch(ctx, 2 * count * kScratchBytesPerElement));
    const ItemRange page{options.descending ? size - first - count : first, count};
    ItemView(entry).ForEach(page, options.descending, [&](std::string_view item) {
      items.push_back({type == ValueType::kList ? item : Scored::MemberOf(item)});
    });
    first = 0;
  } else if (entry != nullptr) {
    TypeOf(type).ForEach(*entry, ctx.now, [&](const Element& each) { elements.Add({each.name}); });
    items.reserve(size);
    for (const Element& each : elements.View()) items.push_back({each.name});
    if (!options.keeps_order) TRY_VOID(SortItems(ctx, options, items));
  }

  if (options.gets.empty()) options.gets.emplace_back("#");
  ElementBuffer stored;
  GrowingScratch scratch(ctx);
  const MemoryBudget& budget = ctx.shard.budget();
  // Commands that come from a Redis are exempt from the memory limit.
  const bool is_limited = budget.limited() && !ctx.client.origin.decides_expiry;
  if (!options.store) reply.Array(count * options.gets.size());
  for (const SortItem& item : std::span(items).subspan(first, count)) {
    for (const std::string_view pattern : options.gets) {
      const std::optional<std::string_view> value = LookUpPattern(ctx, pattern, item.element);
      if (options.store) TRY_VOID(scratch.Add(value.value_or("").size()));
      if (options.store)
        stored.Add({value.value_or("")});
      else
        value ? reply.Bulk(*value) : reply.Null();
      if (is_limited && stored.size_bytes() > budget.limit()) return Fail(Code::kNoMemory, "");
      if (stored.size_bytes() > kStoredBytesMax)
        return Fail(Code::kOutOfRange, "SORT would store more than {} bytes", kStoredBytesMax);
    }
  }
  return options.store ? StoreSorted(ctx, *options.store, stored, reply) : Result<void>();
}

/// Finds the keys of SORT: the source, and the destination of the last STORE option.
bool FindSortKeys(Args args, std::vector<size_t>& keys) {
  size_t store = 0;
  for (size_t i = 2; i + 1 < args.size(); ++i) {
    if (args.Is(i, "STORE"))
      store = ++i;
    else if (args.Is(i, "LIMIT"))
      i += 2;
    else if (args.Is(i, "BY") || args.Is(i, "GET"))
      ++i;
  }
  if (args.size() > 1) keys.push_back(1);
  if (store != 0) keys.push_back(store);
  return args.size() > 1;
}

constexpr CommandSpec kSortCommands[] = {
    {.name = "sort",
     .arity = -2,
     .flags =
         kWrite | kDenyOom | kMovableKeys | kReadsByPatterns | kCopiesValues | kExemptAsRoutine,
     .keys = kFirstKey.As("RO access", "OW update"),
     .categories = "set sortedset list dangerous",
     .group = "generic",
     .since = "1.0.0",
     .summary = "Sorts the elements of a list, set or sorted set, and returns or stores them",
     .syntax = "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] "
               "[ASC | DESC] [ALPHA] [STORE destination]",
     .handler = Sort,
     .find_keys = FindSortKeys},
    {"sort_ro", -2, kReadonly | kMovableKeys | kReadsByPatterns | kExemptAsRoutine, kFirstKey,
     "set sortedset list dangerous", "generic", "7.0.0",
     "Sorts the elements of a list, set or sorted set, and returns them",
     "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]",
     Sort},
};

}  // namespace

void RegisterSort(Registry& registry) { registry.Add(kSortCommands); }

}  // namespace cloakroom
