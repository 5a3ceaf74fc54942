package quorate

// Each request for a lock has a session, which is a lease, and a call number. With those two, the request can be
// repeated on any member and keeps its place in the queue. The TTL is counted from when the last successful renewal
// was sent, so the holder learns of a loss before the cluster can grant the lock to another client.

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	defaultTTL        = 10 * time.Second
	minTTL, maxTTL    = 2 * time.Second, 24 * time.Hour
	renewalsPerTTL    = 10                     // How often an unanswered renewal is repeated.
	awaitEndDelay     = 10 * time.Millisecond  // A lock that is released within this time never sends await-end.
	clockPollInterval = 100 * time.Millisecond // Timers stop while the machine is suspended, so the clock is polled.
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
	client   *Client
	name     string
	onChange func(LockState)
	ctx      context.Context // Done when the request ends for any reason.
	end      context.CancelFunc

	mu               sync.Mutex
	session          session
	ticket           uint64 // Zero until the lock is handed to the caller.
	token            int64
	renewAt          time.Duration
	renewing         *member // The member that has not answered the last renewal, if any.
	loss             *Error
	released         bool
	releaseConfirmed bool
}

type wireTicket struct {
	Ticket uint64 `json:",string"`
	Token  int64  `json:",string"`
	Owner  string
}

// Lock waits in the lock's queue until the lock is granted or ctx is done. After the grant, ctx has no effect. The
// lock is exclusive unless an option says otherwise. Locks are not reentrant.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	o := lockOptions{request: object{"name": name}, ttl: defaultTTL}
	for _, option := range options {
		option(&o)
	}
	if o.ttl < minTTL || o.ttl > maxTTL || o.ttl%time.Second != 0 {
		return nil, newError(CodeInvalidArgument, "the TTL of a lock is a whole number of seconds, from 2 s to a day")
	}
	s, err := c.openSession(ctx, o.ttl)
	if err != nil {
		return nil, err
	}
	o.request["session"], o.request["call"] = s.lease, s.calls
	l := &Lock{client: c, name: name, onChange: o.onChange, session: s, renewAt: s.renewAt()}
	l.ctx, l.end = context.WithCancel(context.Background())
	if o.wait != nil { // The server enforces the wait, but only while it has a majority.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, *o.wait+c.timeout)
		defer cancel()
	}
	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	go l.keepAlive(stopWaiting)
	if err := l.acquire(waiting, o.request); err != nil {
		return nil, l.withdraw(err)
	}
	return l, nil
}

// Token returns the fencing token. Pass it to every write that the lock protects.
func (l *Lock) Token() Token { return Token{l.name, l.token} }

// Context returns a context that is cancelled when the lock is lost or released.
func (l *Lock) Context() context.Context {
	l.State() // Notices a loss at once after a pause of the process.
	return l.ctx
}

// State returns the state by the clock, which is correct even directly after a pause of the process.
func (l *Lock) State() LockState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stateLocked()
}

// Remaining returns the time until the lock is lost, unless a renewal succeeds.
func (l *Lock) Remaining() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if state := l.stateLocked(); state == Lost || state == Released {
		return 0
	}
	return longer(l.session.lostAt()-bootTime(), 0)
}

// Err returns why the lock was lost, in an error that matches ErrLockLost. It returns nil if the lock was not lost.
func (l *Lock) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stateLocked() != Lost {
		return nil
	}
	return newError(l.loss.Code, fmt.Sprintf("the lock %q was lost: %s", l.name, l.loss.Message)).as(ErrLockLost)
}

// Release stops the renewals and releases the lock. If the lock was lost before, it returns Err. If no member answers
// within the client's timeout, the lock ends with its TTL, and you may call Release again.
func (l *Lock) Release() error {
	l.mu.Lock()
	lost, confirmed := l.stateLocked() == Lost, l.releaseConfirmed
	l.released = !lost
	l.mu.Unlock()
	if lost || confirmed {
		return l.Err()
	}
	l.end()
	if err := l.sendRelease(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.releaseConfirmed {
		l.releaseConfirmed = true
		l.client.sessions.putBack(l.session)
	}
	return nil
}

func (l *Lock) sendRelease() *Error {
	body := object{"name": l.name, "session": l.session.lease, "ticket": l.ticket}
	if l.ticket == 0 {
		body["call"] = l.session.calls
	}
	ctx := context.WithValue(context.Background(), outlivesClient{}, true)
	return l.client.call(ctx, deduplicated, "locks/release", body, &struct{}{})
}

func (l *Lock) acquire(ctx context.Context, request object) *Error {
	var response struct{ Ticket wireTicket }
	if err := l.client.await(ctx, "locks/acquire", request, &response); err != nil {
		return err
	}
	for !l.handOut(response.Ticket) {
		if !l.client.sleep(ctx, awaitEndDelay) {
			return l.client.interruption(ctx)
		}
	}
	return nil
}

// handOut records the grant, unless the lock is in doubt or lost.
func (l *Lock) handOut(granted wireTicket) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stateLocked() != Held {
		return false
	}
	l.ticket, l.token = granted.Ticket, granted.Token
	return true
}

// withdraw takes a failed request out of the queue, and returns the error to report.
func (l *Lock) withdraw(err *Error) *Error {
	l.mu.Lock()
	if l.loss != nil {
		err = l.loss
	}
	l.released = true
	s := l.session
	l.mu.Unlock()
	l.end()
	if err.Code == CodeAlreadyExists {
		l.client.sessions.putBack(s)
		return err.as(ErrLockBusy)
	}
	_ = l.sendRelease() // After a failure, the request leaves the queue when its TTL expires.
	if err.Code == CodeAborted {
		return err.as(ErrDeadlock)
	}
	return err
}

func (l *Lock) stateLocked() LockState {
	now := bootTime()
	if l.client.closed.Err() != nil {
		l.loseLocked(l.client.interruption(l.ctx))
	} else if now >= l.session.lostAt() {
		l.loseLocked(newError(CodeUnavailable, "the request for the lock could not be renewed within its TTL"))
	}
	switch {
	case l.loss != nil:
		return Lost
	case l.released:
		return Released
	case now >= l.session.doubtAt():
		return InDoubt
	default:
		return Held
	}
}

// loseLocked does not release the lock, because its holder may still be stopping.
func (l *Lock) loseLocked(reason *Error) {
	if l.loss == nil && !l.released {
		l.loss = reason
		l.end()
	}
}

// keepAlive starts the renewals when they are due, and reports changes of the state, until the request ends.
func (l *Lock) keepAlive(stopWaiting context.CancelFunc) {
	defer stopWaiting()
	reported, awaitingEnd := Held, false
	for pause := awaitEndDelay; ; {
		l.client.sleep(l.ctx, pause)
		var state LockState
		var ticket uint64
		state, ticket, pause = l.tick()
		if ticket != 0 && state != reported && state != Released && l.onChange != nil {
			reported = state
			l.onChange(state)
		}
		if state == Lost || state == Released {
			return
		}
		if ticket != 0 && !awaitingEnd {
			awaitingEnd = true
			go l.awaitEnd(ticket)
		}
	}
}

// tick starts a renewal if one is due. Its last result is the time until the next tick.
func (l *Lock) tick() (LockState, uint64, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	state, now := l.stateLocked(), bootTime()
	if (state == Held || state == InDoubt) && now >= l.renewAt {
		if l.renewing != nil { // The unanswered renewal stays open, because its member may only be slow.
			l.client.failOver(l.renewing)
		}
		l.renewing, l.renewAt = l.client.current.Load(), now+l.session.ttl/renewalsPerTTL
		go l.renew(l.session, l.ticket, now)
	}
	return state, l.ticket, shorter(clockPollInterval, shorter(l.renewAt, l.session.lostAt())-now)
}

func (l *Lock) renew(s session, ticket uint64, sentAt time.Duration) {
	ctx, cancel := context.WithTimeout(l.ctx, s.ttl)
	defer cancel()
	var err *Error
	if ticket != 0 {
		body := object{"name": l.name, "ticket": ticket, "session": s.lease}
		err = l.client.call(ctx, repeatable, "locks/renew", body, &struct{}{})
	} else { // The acquire may not have arrived yet, so a waiter renews its lease instead of its ticket.
		var response struct {
			TTL int64 `json:",string"`
		}
		err = l.client.call(ctx, repeatable, "lease/keepalive", object{"ID": s.lease}, &response)
		if err == nil && response.TTL <= 0 {
			err = newError(CodeNotFound, "the session of the lock has ended")
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	state := l.stateLocked()
	if err != nil && err.Code == CodeNotFound {
		l.loseLocked(err)
	} else if err == nil && (state == Held || state == InDoubt) && sentAt > l.session.renewedAt {
		l.session.renewedAt, l.renewing = sentAt, nil
		l.renewAt = l.session.renewAt()
	}
}

// awaitEnd learns at once if an operator breaks the lock.
func (l *Lock) awaitEnd(ticket uint64) {
	var response struct{ Why string }
	for l.client.await(l.ctx, "locks/await-end", object{"name": l.name, "ticket": ticket}, &response) != nil {
		if !l.client.sleep(l.ctx, maxBackoff) {
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loseLocked(newError(CodeNotFound, response.Why))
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
