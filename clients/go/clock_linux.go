package quorate

import (
	"syscall"
	"time"
	"unsafe"
)

// bootTime reads a clock that keeps running while the machine is suspended. Go's monotonic clock stops then.
func bootTime() time.Duration {
	const clockBoottime = 7
	var now syscall.Timespec
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0); errno != 0 {
		panic("quorate: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return time.Duration(now.Nano())
}
