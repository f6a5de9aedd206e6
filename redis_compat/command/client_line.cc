#include "redis_compat/command/client_line.h"

#include <fmt/format.h>

#include <algorithm>

#include "redis_compat/command/versions.h"

namespace cloakroom {
namespace {

std::string ClientFlags(const ClientState& client) {
  std::string flags;
  if (client.origin.peer == ClientState::Peer::kReplica) flags += 'S';
  if (client.origin.peer == ClientState::Peer::kPrimary) flags += 'M';
  if (client.options.monitor) flags += 'O';
  if (client.subscribed()) flags += 'P';
  if (client.multi.is_open) flags += 'x';
  if (client.is_blocked()) flags += 'b';
  if (client.tracking != nullptr) {
    flags += 't';
    if (client.tracking->is_redirect_broken) flags += 'R';
    if (client.tracking->bcast) flags += 'B';
  }
  if (client.multi.watch_dirty) flags += 'd';
  if (client.options.close_after_reply) flags += 'c';
  if (client.origin.unix_socket) flags += 'U';
  if (client.options.reads_here) flags += 'r';
  if (client.options.no_evict) flags += 'e';
  if (client.options.no_touch) flags += 'T';
  return flags.empty() ? "N" : flags;
}

}  // namespace

std::string ClientLine(const ClientState& client, TimeMs now) {
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} watch={} qbuf={} qbuf-free={} argv-mem=0 multi-mem={} rbs=0 rbp=0 obl=0 oll={} "
      "omem={} tot-mem={} events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={}\n",
      client.id, client.origin.address, client.origin.local_address, client.origin.fd,
      client.options.name, std::max<TimeMs>(0, now - client.origin.created_ms) / 1000,
      std::max<TimeMs>(0, now - client.usage.last_active_ms) / 1000, ClientFlags(client), client.db,
      client.subscriptions_of(Topic::kChannel), client.subscriptions_of(Topic::kPattern),
      client.subscriptions_of(Topic::kShard),
      client.multi.is_open ? static_cast<int64_t>(client.multi.queue.size()) : -1,
      client.multi.watched.size(), client.usage.query_buffer_bytes,
      client.usage.query_buffer_free_bytes,
      client.multi.is_open ? client.multi.queue.memory_bytes() : 0,
      client.usage.output_buffer_bytes > 0 ? 1 : 0, client.usage.output_buffer_bytes,
      client.usage.memory_bytes, client.usage.output_buffer_bytes > 0 ? "rw" : "r",
      client.usage.last_command, client.auth.user.empty() ? "(superuser)" : client.auth.user,
      client.redirect(), client.protocol, client.options.lib_name, client.options.lib_version);
}

std::string ClientLineFor(std::string_view redis_version, std::string line) {
  if (const size_t at = line.find(" watch="); redis_version == kOldRedisVersion && at != line.npos)
    line.erase(at, line.find(' ', at + 1) - at);
  return line;
}

}  // namespace cloakroom
