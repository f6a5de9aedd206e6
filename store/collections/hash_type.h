#pragma once

#include <cstddef>
#include <string_view>

#include "store/collections/collection_type.h"

namespace cloakroom {

/// Hashes. An element is a field with its value. To read a hash as a hash, see hash_value.h.
extern const CollectionType& kHashType;

// What only a hash needs, because its fields may have deadlines.

/// Frees dead fields: up to `budget` of a table, all of a packed hash.
///   precondition  a field lives
void HashFreeDead(CollectionEdit& edit, size_t budget);
/// Creates a packed hash of `fields`, in the form of timed_pack.h, whatever the limits are. See
/// Encoding::kWide for `wide`.
void HashLoadTimed(CollectionEdit& edit, std::string_view fields, bool wide);

}  // namespace cloakroom
