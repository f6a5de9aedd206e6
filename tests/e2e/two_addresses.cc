// An LD_PRELOAD library that resolves "two.test" to 127.0.0.2 and 127.0.0.1.

#include <dlfcn.h>
#include <netdb.h>

#include <cstring>

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* req,
                           addrinfo** pai) {
  const auto look_up = reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  const bool has_two = name != nullptr && std::strcmp(name, "two.test") == 0;
  const int error = look_up(has_two ? "127.0.0.2" : name, service, req, pai);
  return has_two && error == 0 ? look_up("127.0.0.1", service, req, &(*pai)->ai_next) : error;
}
