package quorate

// Each request for a lock has a session, which is a lease, and a call number. With those two, the request can be
// repeated on any member and keeps its place in the queue.

import (
	"context"
	"fmt"
	"time"
)

const (
	defaultTTL     = 10 * time.Second
	minTTL, maxTTL = 2 * time.Second, 24 * time.Hour
)

// LockState is the state of a granted lock.
type LockState int

const (
	// Held means that the lock was renewed recently.
	Held LockState = iota
	// InDoubt means that no renewal has succeeded for half of the TTL. Start no new work.
	InDoubt
	// Lost means that no renewal has succeeded for 90% of the TTL, or that the cluster has ended the grant.
	Lost
	// Released means that Release was called before any loss.
	Released
)

func (s LockState) String() string { return [...]string{"held", "in doubt", "lost", "released"}[s] }

// Lock is a granted lock, which is renewed until it is released or lost. It is safe for concurrent use.
type Lock struct {
	session          *session
	name             string
	call             uint64
	options          lockOptions
	calls            callQueue
	ctx              context.Context // Done when the request ends for any reason.
	end, stopWaiting context.CancelFunc

	// The session's mutex guards these fields.
	ticket    uint64 // Zero until the lock is handed to the caller.
	token     int64
	grantedAt time.Duration
	reported  LockState // Lost and Released are final.
	loss      *Error
	release   *task[struct{}]
}

type wireTicket struct {
	Ticket uint64 `json:",string"`
	Token  int64  `json:",string"`
	Owner  string
}

// Lock waits in the lock's queue until the lock is granted or ctx is done. After the grant, ctx has no effect. The
// lock is exclusive unless an option says otherwise. Locks are not reentrant.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	l, err := c.lock(ctx, name, newLockOptions(name, options))
	return l, err.orNil()
}

func (c *Client) lock(ctx context.Context, name string, o lockOptions) (*Lock, *Error) {
	if err := validateTTL(o.ttl); err != nil {
		return nil, err
	}
	ctx, leave := c.enter(ctx)
	defer leave()
	if err := c.interruption(ctx); err != nil {
		return nil, err
	}
	s, err := c.sharedSession(ctx, o.ttl)
	if err != nil {
		return nil, err
	}
	if o.wait != nil { // The server enforces the wait, but only while it has a majority.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, *o.wait+c.timeout)
		defer cancel()
	}
	l := &Lock{session: s, name: name, options: o}
	l.ctx, l.end = context.WithCancel(context.Background())
	ctx, l.stopWaiting = context.WithCancel(ctx)
	l.joinSession()
	// A ticket whose release is still in flight could make the lock look busy, or complete a false deadlock.
	c.awaitReleases(ctx, func(old *Lock) bool { return old.name == name || old.options.thread == o.thread })
	o.request["session"], o.request["call"], o.request["thread"] = s.lease, l.call, o.thread
	r := c.newRequest(longPoll, "locks/acquire", o.request)
	if err := l.acquire(ctx, r); err != nil {
		return nil, l.withdraw(err, r.sentAt != 0)
	}
	return l, nil
}

// Token returns the fencing token. Pass it to every write that the lock protects.
func (l *Lock) Token() Token { return Token{l.name, l.token} }

// Context returns a context that is cancelled when the lock is lost or released.
func (l *Lock) Context() context.Context {
	l.State() // Notices a loss at once after a pause of the process.
	return clockContext{l.ctx, l.end, l.session, Lost}
}

// clockContext reads the clock whenever it is asked. After a pause of the process, that is sooner than any timer.
type clockContext struct {
	context.Context
	cancel  context.CancelFunc
	session *session
	endsAt  LockState
}

func (c clockContext) Done() <-chan struct{} {
	c.readClock()
	return c.Context.Done()
}

func (c clockContext) Err() error {
	c.readClock()
	return c.Context.Err()
}

func (c clockContext) readClock() {
	if c.session.hasReached(c.endsAt) && c.Context.Err() == nil {
		c.cancel()
	}
}

// State returns the state by the clock, which is correct even directly after a pause of the process.
func (l *Lock) State() LockState {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	return l.stateLocked()
}

// Remaining returns the time until the lock is lost, unless a renewal succeeds.
func (l *Lock) Remaining() time.Duration {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	if state := l.stateLocked(); state == Lost || state == Released {
		return 0
	}
	remaining := l.session.lostAt() - bootTime()
	if l.options.maxHold > 0 {
		remaining = shorter(remaining, l.options.maxHold-(bootTime()-l.grantedAt))
	}
	return longer(remaining, 0)
}

// Err returns why the lock was lost, in an error that matches ErrLockLost. It returns nil if the lock was not lost.
func (l *Lock) Err() error { return l.lossError().orNil() }

func (l *Lock) lossError() *Error {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	if l.stateLocked() != Lost {
		return nil
	}
	return newError(l.loss.Code, fmt.Sprintf("the lock %q was lost: %s", l.name, l.loss.Message)).as(ErrLockLost)
}

func (l *Lock) joinSession() {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	l.call, s.locks[l] = s.calls, true
	if s.stateLocked() == Lost {
		l.loseLocked(s.loss)
	}
	s.tickSoonLocked()
}

func (l *Lock) acquire(ctx context.Context, r *request) *Error {
	c := l.session.client
	var response struct{ Ticket wireTicket }
	if err := c.do(ctx, r, &response); err != nil {
		return err
	}
	for !l.handOut(response.Ticket) {
		if !c.sleep(ctx, awaitEndDelay) {
			return c.interruption(ctx)
		}
	}
	return nil
}

// handOut records the grant, unless the lock is in doubt or lost.
func (l *Lock) handOut(granted wireTicket) bool {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	if l.stateLocked() != Held {
		return false
	}
	l.ticket, l.token, l.grantedAt, l.reported = granted.Ticket, granted.Token, bootTime(), Held
	l.session.tickSoonLocked()
	return true
}

// withdraw starts to take a failed request out of the queue, and returns the error to report.
func (l *Lock) withdraw(err *Error, sent bool) *Error {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	if l.loss != nil {
		err = l.loss
	}
	l.endLocked(Released)
	switch err.Code {
	case CodeAlreadyExists:
		return err.as(ErrLockBusy)
	case CodeAborted:
		err = err.as(ErrDeadlock)
	case CodeNotFound: // The lease may be revoked.
		l.session.retired = true
	}
	if sent {
		l.startRelease()
	}
	return err
}

func (l *Lock) stateLocked() LockState {
	s := l.session
	state := s.stateLocked()
	if limit := l.options.maxHold; limit > 0 && l.ticket != 0 && s.locks[l] && bootTime()-l.grantedAt >= limit {
		l.loseLocked(newError(CodeDeadlineExceeded, "it was held for longer than "+limit.String()))
		time.AfterFunc(s.ttl/10, func() { l.startRelease() })
	}
	if !s.locks[l] {
		return l.reported
	}
	return state
}

func (l *Lock) lose(reason *Error) {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	l.loseLocked(reason)
}

// loseLocked does not release the lock, because its holder may still be stopping.
func (l *Lock) loseLocked(reason *Error) {
	if l.session.locks[l] {
		l.loss = reason
		l.endLocked(Lost)
	}
}

func (l *Lock) endLocked(state LockState) {
	delete(l.session.locks, l)
	l.stopWaiting()
	l.end()
	l.reportLocked(state)
}

func (l *Lock) reportLocked(state LockState) {
	notify := state != l.reported && state != Released && l.ticket != 0
	l.reported = state
	if notify && l.options.signal != nil {
		l.options.signal(state)
	}
	if notify && l.options.onChange != nil {
		l.calls.add(func() { l.options.onChange(state) })
	}
}

// Guard makes every further write to a key with the prefix need a valid token of the lock.
func (c *Client) Guard(ctx context.Context, lock, prefix string) error {
	return c.call(ctx, deduplicated, "locks/guard", object{"name": lock, "prefix": []byte(prefix)}, &struct{}{}).orNil()
}

// Holds asks the cluster whether a token still holds its lock. False is final, whereas true may be outdated at once.
func (c *Client) Holds(ctx context.Context, token Token) (bool, error) {
	var response struct{ Holds bool }
	err := c.call(ctx, repeatable, "locks/check", object{"name": token.Lock, "token": token.Number}, &response)
	return response.Holds, err.orNil()
}
