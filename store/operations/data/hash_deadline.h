#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

/// The deadlines of single fields of a hash. Every function below expects `at.entry` to be
/// nullptr or of type kHash. A field that is named twice is processed twice, in order.

/// The outcome for one field. The numbers are those of the Redis reply.
enum class FieldChange : int8_t {
  kNoField = -2,
  kHadNoDeadline = -1,
  kRefused = 0,  // by the rule
  kChanged = 1,
  kDeleted = 2,
};

struct FieldChanges {
  std::vector<FieldChange> each;  // in the order of the fields
  bool changed = false;           // a field's deadline changed
  bool deleted = false;           // a field was deleted
  bool key_ends = false;          // no field is left
};

/// Sets the deadlines of `fields` if `rule` allows. A deadline at or before `now` deletes a field.
///   deadline  store time, up to kDeadlineMax
///   cost      one lookup per field
FieldChanges ExpireFields(const LocatedKey& at, std::span<const std::string_view> fields,
                          TimeMs deadline, const DeadlineRule& rule, TimeMs now, WriteBatch& batch);

FieldChanges PersistFields(const LocatedKey& at, std::span<const std::string_view> fields,
                           TimeMs now, WriteBatch& batch);

/// Sets fields with a deadline, and creates the hash if absent. A deadline at or before `now`
/// deletes the fields instead.
///   fields_values  field, value, field, value, ...; at least one pair
///   returns        the overall outcome; `each` is empty
FieldChanges SetExpiringFields(const LocatedKey& at,
                               std::span<const std::string_view> fields_values, TimeMs deadline,
                               TimeMs now, WriteBatch& batch);

}  // namespace cloakroom
