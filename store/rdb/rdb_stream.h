#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/op/stream_element.h"
#include "store/rdb/redis_form.h"

namespace cloakroom {

// A stream in a dump. "n" and all numbers outside listpacks are lengths:
//
//   n (master id as a string, listpack) | entries, last id | (from layout 2 on) first id, greatest
//   deleted id, entries added | n (group: see rdb_groups.h) | producers: see RdbSkipper
//
// Each listpack is a node:
//
//   live entries, deleted entries, n (master field name), 0 | entry ...
//   entry:  flags, id minus the master id as two numbers | n (name, value), or one value for each
//           master field | the number of the entry's elements so far

/// Calls `take` with the id and the fields of each live entry of an untrusted node.
///   errors  kInvalid for a malformed node, and the errors of `take`
[[nodiscard]] Result<void> ReadStreamNode(
    std::string_view master_id, std::string_view listpack,
    FunctionRef<Result<void>(StreamId, const StreamFields&)> take);

/// Begins a value of type kRdbStream: see RedisForm::BeginElements.
[[nodiscard]] std::unique_ptr<ElementWriter> BeginRdbStream(std::string& out, const Entry& entry,
                                                            TimeMs wall_offset_ms,
                                                            ListpackForm form);
/// Appends a whole value of that type.
void AppendRdbStream(std::string& out, const Entry& entry, TimeMs wall_offset_ms,
                     ListpackForm form);

/// Whether an element of a stream, or any of a whole stream, has a name or value whose encoding
/// depends on the ListpackForm. Other types keep such strings out of listpacks, but a stream
/// cannot.
[[nodiscard]] bool DependsOnListpackForm(const Element& element);
[[nodiscard]] bool DependsOnListpackForm(const Entry& stream);

/// Says which servers cannot read such a stream in `form`, and names the option for the other form.
[[nodiscard]] std::string ListpackFormWarning(ListpackForm form);

}  // namespace cloakroom
