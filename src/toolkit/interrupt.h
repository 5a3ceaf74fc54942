// Ctrl-C and SIGTERM for commands that must leave something behind in order: asked for, not acted on.
// Thread rule: any thread may ask.
#pragma once

namespace quorate::cli {

// From now on both signals are counted instead of ending the process.
void CatchInterrupts();
void CatchHangup();  // The same for SIGHUP, unless it is ignored, as under nohup.
// The signal that came, 0 when none has.
int Interrupted();
int Interruptions();  // how many came

}  // namespace quorate::cli
