// The precompiled header of the code that no frequent request passes through.
#pragma once

#include <google/protobuf/generated_message_bases.h>
#include <google/protobuf/generated_message_reflection.h>
#include <google/protobuf/wire_format.h>

#include "server.h"
