#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// The sorted set type. An Element's value is its score: see Scored. A small set has
/// Encoding::kPlain, or kWide if it has or had a member longer than CompactLimits allows.
extern constinit const CollectionType& kSortedSetType;

}  // namespace cloakroom
