#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "store/base/double_text.h"
#include "store/base/number.h"
#include "store/collections/scored.h"
#include "store/collections/value_types.h"
#include "store/keyspace/keyspace.h"
#include "store/op/group_element.h"

namespace cloakroom {

inline std::string ScoreText(double score) {
  return std::string(DoubleText(score, DoubleStyle::k17Digits).view());
}

/// kOfRdb leaves out the active time of a stream's consumers, which our RDB files do not store.
enum class DumpDetail : uint8_t { kAll, kOfRdb };

/// An entry as text that does not depend on its encoding: "string <value>", "hash <f>=<v> ..." or
/// "set <m> ...". Fields and members are sorted. Lists and sorted sets keep their order.
/// "@<deadline>" follows if there is one, also behind the value of a field. Fields that are dead at
/// `now` are left out.
inline std::string DumpEntry(const Entry& entry, TimeMs now = kBeforeAllDeadlines,
                             DumpDetail detail = DumpDetail::kAll) {
  std::string text(TypeName(entry.type()));
  if (entry.type() == ValueType::kString) {
    text += " " + std::string(entry.value());
  } else {
    const CollectionType& type = TypeOf(entry.type());
    std::multimap<std::string, std::string> elements;
    type.ForEach(entry, now, [&](const Element& each) {
      std::string rest = type.has_values() ? "=" + std::string(each.value) : "";
      if (each.deadline != kNoDeadline) rest += "@" + std::to_string(each.deadline);
      if (entry.type() == ValueType::kSortedSet)
        rest = "=" + ScoreText(Scored::ScoreOfValue(each.value));
      if (detail == DumpDetail::kOfRdb && entry.type() == ValueType::kStream &&
          GroupElement::IsName(each.name)) {
        const GroupElement element = GroupElement::Of(each.name, each.value);
        if (element.kind == GroupElement::Kind::kConsumer)
          rest = "=" + std::to_string(element.time);
      }
      if (IsSequence(entry.type()))
        text.append(" ").append(each.name).append(rest);
      else
        elements.emplace(each.name, rest);
    });
    for (const auto& [name, rest] : elements) text.append(" ").append(name).append(rest);
  }
  if (entry.deadline() != kNoDeadline) text += " @" + std::to_string(entry.deadline());
  return text;
}

/// All entries that are visible at `now`: for each database, key -> DumpEntry. Two keyspaces that
/// have applied the same log have equal dumps, whatever their seeds, limits and sweeps.
using KeyspaceDump = std::vector<std::map<std::string, std::string>>;

inline KeyspaceDump DumpKeyspace(const Keyspace& keys, TimeMs now,
                                 DumpDetail detail = DumpDetail::kAll) {
  KeyspaceDump dump(keys.databases());
  for (uint32_t db = 0; db < keys.databases(); ++db) {
    uint64_t cursor = 0;
    do {
      cursor = keys.Scan(db, cursor, now, [&](const Entry& entry) {
        dump[db].emplace(entry.key(), DumpEntry(keys.Plain(entry), now, detail));
      });
    } while (cursor != 0);
  }
  return dump;
}

}  // namespace cloakroom
