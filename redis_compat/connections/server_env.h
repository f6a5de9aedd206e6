#pragma once

#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/line_sink.h"
#include "store/env/network.h"
#include "store/env/process.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"

namespace cloakroom {

class ServerTls;
class SideLoop;

/// The interfaces through which the server accesses the machine.
struct ServerEnv {
  Clock& clock;
  Random& random;
  Scheduler& scheduler;
  Network& network;
  Process& process;
  Disk* disk = nullptr;            // nullptr: the server keeps nothing on disk
  ServerTls* tls = nullptr;        // nullptr: the server does not support TLS
  SideLoop* side_loop = nullptr;   // nullptr: the server cannot be in a cluster
  LineSink* audit_file = nullptr;  // nullptr: there is no audit log
};

}  // namespace cloakroom
