// The precompiled header of the optimized code that uses the state machine.
#pragma once

#include "coord/backend.h"
#include "standard.h"
