#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// Lists. Each item is an element as it is, so an ItemView reads them. The bytes of an Element are
/// its name, which need not be unique.
extern constinit const CollectionType& kListType;

}  // namespace cloakroom
