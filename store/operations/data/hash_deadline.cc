#include "store/operations/data/hash_deadline.h"

#include <optional>

#include "store/collections/hash_value.h"
#include "store/operations/data/distinct.h"
#include "store/operations/data/hash.h"

namespace cloakroom {
namespace {

std::optional<Element> FindLiveField(const LocatedKey& at, std::string_view field, TimeMs now) {
  return at.entry == nullptr ? std::nullopt : HashFind(*at.entry, field, now);
}

/// Deletes `fields`, and records that in `changes`.
void EndFields(const LocatedKey& at, std::span<const std::string_view> fields, TimeMs now,
               WriteBatch& batch, FieldChanges& changes) {
  const size_t deleted = DeleteFields(at, fields, now, batch);
  changes.deleted = true;
  changes.key_ends = at.entry == nullptr || !HashExceeds(*at.entry, deleted, now);
}

}  // namespace

FieldChanges ExpireFields(const LocatedKey& at, std::span<const std::string_view> fields,
                          TimeMs deadline, const DeadlineRule& rule, TimeMs now,
                          WriteBatch& batch) {
  FieldChanges changes;
  changes.each.reserve(fields.size());
  std::vector<std::string_view> ended;
  std::vector<FieldDeadline> changed;
  FirstOccurrences occurrences(fields, 1, at.key.position.hash);
  for (size_t i = 0; i < fields.size(); ++i) {
    const bool first = occurrences.IsFirst(i);
    const std::optional<Element> field = FindLiveField(at, fields[i], now);
    FieldChange& change = changes.each.emplace_back();
    if (!field) {
      change = FieldChange::kNoField;
    } else if (!rule.Allows(field->deadline, deadline)) {
      change = FieldChange::kRefused;
    } else if (deadline <= now) {
      change = first ? FieldChange::kDeleted : FieldChange::kNoField;
      if (first) ended.push_back(fields[i]);
    } else {
      change =
          first || rule.Allows(deadline, deadline) ? FieldChange::kChanged : FieldChange::kRefused;
      if (first) changed.push_back({fields[i], deadline});
    }
  }
  changes.changed = !changed.empty();
  batch.HashSetDeadlines(at.db, at.key, changed);
  if (!ended.empty()) EndFields(at, ended, now, batch, changes);
  return changes;
}

FieldChanges PersistFields(const LocatedKey& at, std::span<const std::string_view> fields,
                           TimeMs now, WriteBatch& batch) {
  FieldChanges changes;
  changes.each.reserve(fields.size());
  std::vector<FieldDeadline> changed;
  FirstOccurrences occurrences(fields, 1, at.key.position.hash);
  for (size_t i = 0; i < fields.size(); ++i) {
    const bool first = occurrences.IsFirst(i);
    const std::optional<Element> field = FindLiveField(at, fields[i], now);
    if (!field) {
      changes.each.push_back(FieldChange::kNoField);
    } else if (!first || field->deadline == kNoDeadline) {
      changes.each.push_back(FieldChange::kHadNoDeadline);
    } else {
      changes.each.push_back(FieldChange::kChanged);
      changed.push_back({fields[i], kNoDeadline});
    }
  }
  changes.changed = !changed.empty();
  batch.HashSetDeadlines(at.db, at.key, changed);
  return changes;
}

FieldChanges SetExpiringFields(const LocatedKey& at,
                               std::span<const std::string_view> fields_values, TimeMs deadline,
                               TimeMs now, WriteBatch& batch) {
  FieldChanges changes;
  if (deadline <= now) {
    std::vector<std::string_view> names;
    for (size_t i = 0; i < fields_values.size(); i += 2) names.push_back(fields_values[i]);
    EndFields(at, names, now, batch, changes);
    return changes;
  }
  std::vector<FieldDeadline> deadlines;
  for (size_t i = 0; i < fields_values.size(); i += 2)
    deadlines.push_back({fields_values[i], deadline});
  batch.HashSet(at.db, at.key, fields_values);
  batch.HashSetDeadlines(at.db, at.key, deadlines);
  changes.changed = true;
  return changes;
}

}  // namespace cloakroom
