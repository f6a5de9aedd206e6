#pragma once

#include "store/collections/collection_type.h"

namespace cloakroom {

/// The list type. Items are the raw elements, so an ItemView reads them directly. An Element holds
/// the bytes in its `name`, which need not be unique.
extern constinit const CollectionType& kListType;

}  // namespace cloakroom
