// Ctrl-C and SIGTERM for commands that must leave something behind in order: asked for, not acted on.
// Thread rule: any thread may ask.
#pragma once

namespace quorate::cli {

// From now on both signals are counted instead of ending the process.
void CatchInterrupts();
// The signal that came, 0 when none has.
int Interrupted();
int Interruptions();  // how many came

}  // namespace quorate::cli
