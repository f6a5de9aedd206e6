#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/image/image_loader.h"
#include "store/merge/merge_plan.h"

namespace cloakroom {

/// Copies the parts of `plan` into one state, and saves that as the image `into`. Its origin is the
/// newest topology, in which one shard owns all that was copied. Blocks, and needs memory for all
/// the data and for one source.
///   errors  those of LoadSource and SaveImageNow
[[nodiscard]] Result<ImageInfo> MergeStates(Disk& disk, const MergePlan& plan, uint32_t databases,
                                            const std::string& into);

}  // namespace cloakroom
