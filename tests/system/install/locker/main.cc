// The manual's example, with the server that the argument names.

#include <cstdio>
#include <string>

std::string endpoint;

#include "manual_example.h"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  endpoint = argv[1];
  const conclave::Result<void> deployed = deploy();
  if (!deployed) std::printf("deploy: %s\n", deployed.error().message.c_str());
  return deployed ? 0 : 1;
}
