#include "store/keyspace/namespace_counts.h"

#include <algorithm>
#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/op/op_databases.h"

namespace cloakroom {
namespace {

constexpr size_t kCountedNamespaceBytes = 128;  // memory per namespace, excluding its name
constexpr size_t kCountedSlotBytes = 12;

std::string_view NamespaceOfRow(const KeyRef& key) {
  ByteReader in(key.bytes);
  static_cast<void>(in.Bytes(kRowTagBytes));
  return in.Sized();
}

}  // namespace

void NamespaceCounts::Add(const KeyRef& key) {
  const std::string_view name = NamespaceOfRow(key);
  auto ns = namespaces_.find(name);
  if (ns == namespaces_.end()) {
    ns = namespaces_.emplace(name, Counts()).first;
    bytes_ += kCountedNamespaceBytes + name.size();
  }
  ++ns->second.total;
  if (++ns->second.by_slot[SlotIn(db_, key.position.slot)] == 1) bytes_ += kCountedSlotBytes;
}

void NamespaceCounts::Remove(const KeyRef& key) {
  // The key may never have been counted, because a malformed log can swap it into a row database.
  const auto ns = namespaces_.find(NamespaceOfRow(key));
  if (ns == namespaces_.end()) return;
  auto& [total, by_slot] = ns->second;
  const auto slot = by_slot.find(SlotIn(db_, key.position.slot));
  if (slot == by_slot.end()) return;
  if (--slot->second == 0) {
    by_slot.erase(slot);
    bytes_ -= kCountedSlotBytes;
  }
  if (--total > 0) return;
  DCHECK(by_slot.empty());
  bytes_ -= kCountedNamespaceBytes + ns->first.size();
  namespaces_.erase(ns);
}

uint64_t NamespaceCounts::Count(std::string_view ns, const SlotSet* own) const {
  const auto found = namespaces_.find(ns);
  if (found == namespaces_.end()) return 0;
  if (own == nullptr || InjectBug(Bug::kCountsForeignRows)) return found->second.total;
  uint64_t sum = 0;
  for (const auto& [slot, count] : found->second.by_slot) sum += (*own)[slot] ? count : 0;
  return sum;
}

void NamespaceCounts::ForEach(const SlotSet* own, FunctionRef<void(std::string_view)> visit) const {
  const auto is_own = [own](const auto& slot) { return own == nullptr || (*own)[slot.first]; };
  for (const auto& [name, counts] : namespaces_)
    if (std::any_of(counts.by_slot.begin(), counts.by_slot.end(), is_own)) visit(name);
}

}  // namespace cloakroom
