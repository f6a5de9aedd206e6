#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// Sorted sets. The value of an Element is its score: see Scored. A small set has Encoding::kPlain,
/// or kWide if it has or had a longer member than PackedLimits allows.
extern constinit const CollectionType& kSortedSetType;

}  // namespace cloakroom
