#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// The set type. An element is a member, without a value. For reading sets, see set_value.h.
extern const CollectionType& kSetType;

}  // namespace cloakroom
