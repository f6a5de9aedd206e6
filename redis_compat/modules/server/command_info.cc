#include <string>

#include "redis_compat/command/command_info.h"
#include "redis_compat/modules/server/command.h"

namespace cloakroom {
namespace {

size_t CountNames(std::string_view list) {
  size_t count = 0;
  ForEachName(list, [&count](std::string_view) { ++count; });
  return count;
}

void WriteKeySpec(const KeySpec& spec, Reply& reply) {
  static_cast<void>(reply.Map(3));
  static_cast<void>(reply.Bulk("flags"));
  static_cast<void>(reply.Set(CountNames(spec.flags)));
  ForEachName(spec.flags, [&](std::string_view flag) { static_cast<void>(reply.Simple(flag)); });
  if (spec.unknown) {
    for (const std::string_view part : {"begin_search", "find_keys"}) {
      static_cast<void>(reply.Bulk(part));
      static_cast<void>(reply.Map(2));
      static_cast<void>(reply.Pair("type", "unknown"));
      static_cast<void>(reply.Bulk("spec"));
      static_cast<void>(reply.Map(0));
    }
    return;
  }

  static_cast<void>(reply.Bulk("begin_search"));
  static_cast<void>(reply.Map(2));
  const bool by_keyword = !spec.keyword.empty();
  static_cast<void>(reply.Pair("type", by_keyword ? "keyword" : "index"));
  static_cast<void>(reply.Bulk("spec"));
  static_cast<void>(reply.Map(by_keyword ? 2 : 1));
  if (by_keyword) static_cast<void>(reply.Pair("keyword", spec.keyword));
  static_cast<void>(reply.Bulk(by_keyword ? "startfrom" : "index"));
  static_cast<void>(reply.Integer(spec.begin));

  static_cast<void>(reply.Bulk("find_keys"));
  static_cast<void>(reply.Map(2));
  static_cast<void>(reply.Bulk("type"));
  static_cast<void>(reply.Bulk(spec.counted ? "keynum" : "range"));
  static_cast<void>(reply.Bulk("spec"));
  static_cast<void>(reply.Map(3));
  static_cast<void>(reply.Bulk(spec.counted ? "keynumidx" : "lastkey"));
  static_cast<void>(reply.Integer(spec.counted ? 0 : spec.last));
  static_cast<void>(reply.Bulk(spec.counted ? "firstkey" : "keystep"));
  static_cast<void>(reply.Integer(spec.counted ? 1 : spec.step));
  static_cast<void>(reply.Bulk(spec.counted ? "keystep" : "limit"));
  static_cast<void>(reply.Integer(spec.counted ? spec.step : by_keyword ? 2 : 0));
}

void DescribeCommand(const Command& command, Reply& reply) {
  const CommandSpec& spec = *command.spec;
  static_cast<void>(reply.Array(10));
  static_cast<void>(reply.Bulk(command.full_name));
  static_cast<void>(reply.Integer(spec.arity));
  const std::vector<std::string_view> flags = FlagNames(command);
  static_cast<void>(reply.Set(flags.size()));
  for (const std::string_view flag : flags) static_cast<void>(reply.Simple(flag));
  const KeyRange& shown = (spec.flags & kShowsKey) != 0 ? kFirstKey : spec.keys;
  static_cast<void>(reply.Integer(shown.first));
  static_cast<void>(reply.Integer(shown.last));
  static_cast<void>(reply.Integer(shown.step));
  const std::vector<std::string_view> categories = CategoriesOf(command);
  static_cast<void>(reply.Set(categories.size()));
  for (const std::string_view category : categories)
    static_cast<void>(reply.Simple("@" + std::string(category)));
  static_cast<void>(reply.Set(CountNames(spec.tips)));
  ForEachName(spec.tips, [&](std::string_view tip) { static_cast<void>(reply.Bulk(tip)); });
  const std::vector<KeySpec> keys = KeySpecsOf(command);
  static_cast<void>(reply.Set(keys.size()));
  for (const KeySpec& key : keys) WriteKeySpec(key, reply);
  static_cast<void>(reply.Set(command.subcommands.size()));
  for (const auto& sub : command.subcommands) DescribeCommand(*sub, reply);
}

}  // namespace

// Cluster clients ask for all commands on each connection.
void WriteCommandInfo(const Command& command, Reply& reply) {
  std::string& info = command.info[reply.protocol() == 2 ? 0 : 1];
  if (info.empty()) {
    Reply described(info, reply.protocol());
    DescribeCommand(command, described);
  }
  reply.Put(info);
}

}  // namespace cloakroom
