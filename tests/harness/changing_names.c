// A name service for tests, loaded with LD_PRELOAD: NAME.test is what the file $CHANGING_NAMES/NAME.test says at that moment.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** found) {
  __typeof__(getaddrinfo)* real = dlsym(RTLD_NEXT, "getaddrinfo");
  if (name == NULL || strstr(name, ".test") == NULL) return real(name, service, hints, found);
  char path[4096], address[64];
  snprintf(path, sizeof path, "%s/%s", getenv("CHANGING_NAMES"), name);
  FILE* file = fopen(path, "r");
  if (file == NULL) return EAI_NONAME;
  const int words = fscanf(file, "%63s", address);
  fclose(file);
  return words == 1 ? real(address, service, hints, found) : EAI_NONAME;
}
