#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// Sets. An element is a member, and has no value. To read a set as a set, see set_value.h.
extern const CollectionType& kSetType;

}  // namespace cloakroom
