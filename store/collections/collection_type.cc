#include "store/collections/collection_type.h"

#include <vector>

#include "store/op/op_elements.h"
#include "store/op/write_batch.h"

namespace cloakroom {

void CollectionType::Put(uint32_t db, const KeyRef& key, std::span<const Element> elements,
                         TimeMs key_deadline, WriteBatch& batch) const {
  constexpr size_t kPartBytes = 64 << 10;
  if (elements.empty()) return;
  const bool are_pairs = has_values();
  std::vector<FieldDeadline> deadlines;
  OpElements part;
  WriteBatch::OpenOp open;
  OpKind kind = PutKind(elements[0].name);
  for (const Element& each : elements) {
    if (const OpKind next = PutKind(each.name); next != kind || part.bytes().size() > kPartBytes) {
      batch.PutElements(kind, db, key, part, open);
      part.Clear();
      kind = next;
    }
    if (are_pairs)
      part.Add(each.name, each.value);
    else
      part.Add(each.name);
    if (each.deadline != kNoDeadline) deadlines.push_back({each.name, each.deadline});
  }
  batch.PutElements(kind, db, key, part, open);
  if (key_deadline != kNoDeadline) batch.SetDeadline(db, key, key_deadline);
  batch.HashSetDeadlines(db, key, deadlines);
}

}  // namespace cloakroom
