#pragma once

#include <cstddef>
#include <string_view>

#include "store/collections/collection_type.h"

namespace cloakroom {

/// The hash type. An element is a field and its value. For reading hashes, see hash_value.h.
extern const CollectionType& kHashType;

// Support for field deadlines, which only hashes have.

/// Frees expired fields: up to `budget` in a table, or all in a compact hash.
///   precondition  at least one field is live
void HashFreeDead(CollectionEdit& edit, size_t budget);
/// Creates a compact hash from `fields` in the format of timed_walk.h, ignoring the size limits.
/// For `wide`, see Encoding::kWide.
void HashLoadTimed(CollectionEdit& edit, std::string_view fields, bool wide);

}  // namespace cloakroom
