#pragma once

#include <map>
#include <string>
#include <vector>

#include "store/keyspace/hash_value.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/set_value.h"

namespace cloakroom {

/// An entry as text that does not depend on its encoding: "string <value>", "hash <f>=<v> ..." or
/// "set <m> ...". Fields and members are sorted. "@<deadline>" follows if there is one, also
/// behind the value of a field. Fields that are dead at `now` are left out.
inline std::string DumpEntry(const Entry& entry, TimeMs now = kBeforeAllDeadlines) {
  std::string text;
  switch (entry.type()) {
    case ValueType::kString:
      text = "string " + std::string(entry.value());
      break;
    case ValueType::kHash: {
      std::multimap<std::string, std::string> fields;
      HashForEach(entry, now, [&](const FieldValue& each) {
        std::string& value = fields.emplace(each.field, each.value)->second;
        if (each.deadline != kNoDeadline) value += "@" + std::to_string(each.deadline);
      });
      text = "hash";
      for (const auto& [field, value] : fields) text += " " + field + "=" + value;
      break;
    }
    case ValueType::kSet: {
      std::multimap<std::string, int> members;
      SetForEach(entry, [&](std::string_view member) { members.emplace(member, 0); });
      text = "set";
      for (const auto& [member, unused] : members) text += " " + member;
      break;
    }
    default:
      text = "unknown";
  }
  if (entry.deadline() != kNoDeadline) text += " @" + std::to_string(entry.deadline());
  return text;
}

/// All entries that are visible at `now`: for each database, key -> DumpEntry. Two keyspaces that
/// have applied the same log have equal dumps, whatever their seeds, limits and sweeps.
using KeyspaceDump = std::vector<std::map<std::string, std::string>>;

inline KeyspaceDump DumpKeyspace(const Keyspace& keys, TimeMs now) {
  KeyspaceDump dump(keys.databases());
  for (uint32_t db = 0; db < keys.databases(); ++db) {
    uint64_t cursor = 0;
    do {
      cursor = keys.Scan(db, cursor, now, [&](const Entry& entry) {
        dump[db].emplace(entry.key(), DumpEntry(keys.Plain(entry), now));
      });
    } while (cursor != 0);
  }
  return dump;
}

}  // namespace cloakroom
