#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// The stream type. Its elements are the entries in order, the head, and then those of its
/// consumer groups: see stream_element.h and group_element.h in store/op. A stream without entries
/// is therefore not an empty collection.
extern constinit const CollectionType& kStreamType;

}  // namespace cloakroom
