#include "store/cluster/renames/value_offer.h"

#include "store/collections/collection_type.h"
#include "store/collections/element_buffer.h"
#include "store/collections/value_types.h"
#include "store/op/write_batch.h"

namespace cloakroom {

std::optional<std::string> OpsOfValue(const Keyspace& keys, const Entry& entry, TimeMs now) {
  const Entry& plain = keys.Plain(entry);
  const KeyRef any = keys.Ref("v");
  WriteBatch ops;
  if (plain.type() == ValueType::kString) {
    if (plain.value_size() > ValueOffer::kBytesMax) return std::nullopt;
    if (plain.encoding() == Encoding::kPlain)
      ops.PutString(0, any, plain.value(), entry.deadline());
    else
      ops.PutText(0, any, plain.value(), entry.deadline());
    return ops.bytes();
  }
  const CollectionType& type = TypeOf(plain.type());
  size_t bytes = type.Size(plain, now);  // Each element needs at least one length byte.
  if (bytes > ValueOffer::kBytesMax) return std::nullopt;
  ElementBuffer elements;
  type.ForEach(plain, now, [&](const Element& each) {
    bytes += each.name.size() + each.value.size();
    if (bytes <= ValueOffer::kBytesMax) elements.Add(each);
  });
  if (bytes > ValueOffer::kBytesMax) return std::nullopt;
  type.Put(0, any, elements.View(), entry.deadline(), ops);
  return ops.bytes();
}

}  // namespace cloakroom
