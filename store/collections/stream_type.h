#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// The stream type. Its elements are the entries in order, and then the head: see
/// store/op/stream_element.h. A stream without entries is therefore not an empty collection.
extern constinit const CollectionType& kStreamType;

}  // namespace cloakroom
