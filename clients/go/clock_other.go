//go:build !linux

package quorate

import "time"

var clockStart = time.Now()

// bootTime reads Go's monotonic clock. On some systems, it stops while the machine is suspended.
func bootTime() time.Duration { return time.Since(clockStart) }
