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
	thread   uint64
	maxHold  time.Duration
	onChange func(LockState)
	signal   func(LockState) // The recipes' listener, which runs under the session's mutex.

	// These concern only recipes.
	status             *RecipeStatus
	offset             time.Duration
	repeatsInterrupted bool
}

func newLockOptions(name string, options []LockOption) lockOptions {
	o := lockOptions{request: object{"name": name}, ttl: defaultTTL}
	for _, option := range options {
		option(&o)
	}
	if o.thread == 0 { // The server would treat the whole session as one thread, and report false deadlocks.
		o.thread = randomNumber() | 1
	}
	return o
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
	return func(o *lockOptions) { o.thread = number }
}

// WithMaxHold limits how long the lock is held. It then counts as lost, and is released a tenth of the TTL later.
func WithMaxHold(limit time.Duration) LockOption { return func(o *lockOptions) { o.maxHold = limit } }

// WithOnChange calls f when the lock is InDoubt, Held again, or Lost. The calls run in order, on their own goroutine.
func WithOnChange(f func(LockState)) LockOption { return func(o *lockOptions) { o.onChange = f } }

// WithStatus makes Lead, Share or OncePer report its state in status.
func WithStatus(status *RecipeStatus) LockOption { return func(o *lockOptions) { o.status = status } }

// WithOffset makes each period of OncePer begin that much later.
func WithOffset(offset time.Duration) LockOption { return func(o *lockOptions) { o.offset = offset } }

// WithRepeatInterrupted makes OncePer run again in the same period if the last run was told to stop before it had
// returned.
func WithRepeatInterrupted() LockOption { return func(o *lockOptions) { o.repeatsInterrupted = true } }
