// Reads ZooKeeper's settings from the -DKEY=VALUE flags in the environment variables that start scripts pass to the
// JVM. As in those scripts, a variable is split at whitespace. Nothing in it is expanded. Any thread.
#pragma once

#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

// ZooKeeper copies a key of zoo.cfg to the system property "zookeeper.KEY", so the file overrides a flag for such a
// property. The file cannot override a property without that prefix, such as jute.maxbuffer.
enum class JvmFlags { kOverriddenByFile, kOverridingFile };

// Sets the properties of the given kind from all variables that reach a server's JVM.
void ReadServerJvmFlags(JvmFlags kind, Properties* properties);
// Sets the properties of the given kind from one variable, whose name becomes their origin.
void ReadJvmFlags(const char* variable, JvmFlags kind, Properties* properties);

// Returns the system property that the server's JVM would have. Those with the prefix "zookeeper." are taken from
// `properties`, where ZooKeeper also puts the keys of zoo.cfg.
std::optional<std::string> FindSystemProperty(Properties& properties, const std::string& name);

// Returns true if the JVM flags keep ZooKeeper off IPv6.
bool PrefersIpv4Stack();

}  // namespace quorate::server::zookeeper
