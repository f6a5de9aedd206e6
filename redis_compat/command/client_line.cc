#include "redis_compat/command/client_line.h"

#include <fmt/format.h>

#include <algorithm>

namespace cloakroom {
namespace {

std::string ClientFlags(const ClientState& client) {
  std::string flags;
  if (client.peer == ClientState::Peer::kReplica) flags += 'S';
  if (client.peer == ClientState::Peer::kPrimary) flags += 'M';
  if (client.monitor) flags += 'O';
  if (client.subscribed()) flags += 'P';
  if (client.in_multi) flags += 'x';
  if (client.is_blocked()) flags += 'b';
  if (client.tracking != nullptr) {
    flags += 't';
    if (client.tracking->is_redirect_broken) flags += 'R';
    if (client.tracking->bcast) flags += 'B';
  }
  if (client.watch_dirty) flags += 'd';
  if (client.close_after_reply) flags += 'c';
  if (client.unix_socket) flags += 'U';
  if (client.reads_here) flags += 'r';
  if (client.no_evict) flags += 'e';
  if (client.no_touch) flags += 'T';
  return flags.empty() ? "N" : flags;
}

}  // namespace

std::string ClientLine(const ClientState& client, TimeMs now) {
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} qbuf={} qbuf-free={} argv-mem=0 multi-mem={} rbs=0 rbp=0 obl=0 oll={} omem={} "
      "tot-mem={} events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={}\n",
      client.id, client.address, client.local_address, client.fd, client.name,
      std::max<TimeMs>(0, now - client.created_ms) / 1000,
      std::max<TimeMs>(0, now - client.last_active_ms) / 1000, ClientFlags(client), client.db,
      client.subscriptions_of(Topic::kChannel), client.subscriptions_of(Topic::kPattern),
      client.subscriptions_of(Topic::kShard),
      client.in_multi ? static_cast<int64_t>(client.queue.size()) : -1, client.query_buffer_bytes,
      client.query_buffer_free_bytes, client.in_multi ? client.queue.memory_bytes() : 0,
      client.output_buffer_bytes > 0 ? 1 : 0, client.output_buffer_bytes, client.memory_bytes,
      client.output_buffer_bytes > 0 ? "rw" : "r", client.last_command,
      client.user.empty() ? "(superuser)" : client.user, client.redirect(), client.protocol,
      client.lib_name, client.lib_version);
}

}  // namespace cloakroom
