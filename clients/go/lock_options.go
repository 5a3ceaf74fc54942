package quorate

import (
	"math"
	"time"
)

// LockOption changes how a lock is requested.
type LockOption func(*lockOptions)

type lockOptions struct {
	request  object
	ttl      time.Duration
	wait     *time.Duration // Nil means no limit.
	onChange func(LockState)
}

// WithTTL sets how long the lock stays held after this process dies: whole seconds, from two seconds to a day. The
// default is ten seconds.
func WithTTL(ttl time.Duration) LockOption { return func(o *lockOptions) { o.ttl = ttl } }

// WithWait limits the time in the queue, after which the error matches ErrLockBusy. Zero only tries.
func WithWait(wait time.Duration) LockOption {
	wait = longer(0, shorter(wait, math.MaxInt64/2)) // The timeout is added to it.
	return func(o *lockOptions) {
		o.wait = &wait
		o.request["no_wait"], o.request["wait_ms"] = wait <= 0, 0
		if wait > 0 {
			o.request["wait_ms"] = longer(wait, time.Millisecond).Milliseconds()
		}
	}
}

// WithOwner describes the holder to operators, in at most 256 bytes.
func WithOwner(owner string) LockOption { return func(o *lockOptions) { o.request["owner"] = owner } }

// WithShared takes the lock as one of any number of readers.
func WithShared() LockOption { return func(o *lockOptions) { o.request["mode"] = "SHARED" } }

// WithPermits takes one permit of a semaphore that has this many. All concurrent users must pass the same number.
func WithPermits(permits int) LockOption {
	return func(o *lockOptions) { o.request["mode"], o.request["places"] = "SEMAPHORE", permits }
}

// WithThread enables deadlock detection. Give the same random number to all locks of one task that releases no lock
// while it waits for another.
func WithThread(number uint64) LockOption {
	return func(o *lockOptions) { o.request["thread"] = number }
}

// WithOnChange calls f when the lock is InDoubt, Held again, or Lost. Keep f short, because its goroutine also renews
// the lock.
func WithOnChange(f func(LockState)) LockOption { return func(o *lockOptions) { o.onChange = f } }
