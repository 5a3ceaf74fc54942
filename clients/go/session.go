package quorate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxRenewalPause   = 2 * time.Second
	clockPollInterval = 100 * time.Millisecond // Timers stop while the machine is suspended, so the clock is polled.
)

// session renews a lease, for all locks with one TTL or for one registration. The TTL is counted from when the last
// successful renewal was sent, so holders learn of a loss before the cluster can grant their locks to other clients.
// Its times are those of bootTime.
type session struct {
	client      *Client
	lease       int64
	ttl         time.Duration
	ctx         context.Context // Done when the session is lost.
	end         context.CancelFunc
	timer       *time.Timer
	lastRenewal atomic.Int64 // A copy of renewedAt, for contexts, which must not take the mutex.

	mu        sync.Mutex     // Also guards the session's locks. The application's code never runs under it.
	locks     map[*Lock]bool // Holders and waiters.
	calls     uint64
	pinned    bool // The session is renewed even without locks.
	retired   bool // The session accepts no further locks.
	loss      *Error
	tickAt    time.Duration
	renewedAt time.Duration
	renewAt   time.Duration
	renewing  *connection // The connection of the latest attempt, until an attempt succeeds.
	breaks    breakWatch
}

func validateTTL(ttl time.Duration) *Error {
	if ttl < minTTL || ttl > maxTTL || ttl%time.Second != 0 {
		return newError(CodeInvalidArgument, "a TTL is a whole number of seconds, from 2 s to a day")
	}
	return nil
}

func (c *Client) sharedSession(ctx context.Context, ttl time.Duration) (*session, *Error) {
	ctx, cancel := withDefaultTimeout(ctx, c.timeout)
	defer cancel()
	c.mu.Lock()
	sessions := c.sessions[ttl]
	if sessions == nil {
		sessions = &shared[*session]{produce: func(ctx context.Context) (*session, *Error) { return c.openSession(ctx, ttl, false) }}
		c.sessions[ttl] = sessions
	}
	c.mu.Unlock()
	return sessions.get(ctx, c)
}

// grantLease rounds ttl up to whole seconds. It also returns when the successful request was sent, by bootTime.
func (c *Client) grantLease(ctx context.Context, ttl time.Duration) (lease int64, sentAt time.Duration, err *Error) {
	var response struct {
		ID int64 `json:",string"`
	}
	r := c.newRequest(repeatable, "lease/grant", object{"TTL": (ttl-1)/time.Second + 1})
	err = c.do(ctx, r, &response)
	return response.ID, r.sentAt, err
}

// revokeLease also succeeds if the lease has ended.
func (c *Client) revokeLease(ctx context.Context, lease int64) *Error {
	err := c.call(ctx, deduplicated, "lease/revoke", object{"ID": lease}, &struct{}{})
	if err != nil && err.Code == CodeNotFound {
		return nil
	}
	return err
}

func (c *Client) openSession(ctx context.Context, ttl time.Duration, pinned bool) (*session, *Error) {
	lease, sentAt, err := c.grantLease(ctx, ttl)
	if err != nil {
		return nil, err
	}
	s := &session{client: c, lease: lease, ttl: ttl, timer: time.NewTimer(0), locks: map[*Lock]bool{},
		pinned: pinned, renewedAt: sentAt, renewAt: sentAt + ttl/4}
	s.lastRenewal.Store(int64(sentAt))
	s.ctx, s.end = context.WithCancel(c.closed)
	go func() {
		defer s.timer.Stop()
		for s.tick() {
			select {
			case <-s.timer.C:
			case <-s.ctx.Done():
			}
		}
	}()
	return s, nil
}

// lostAt leaves the last tenth of the TTL for clock drift, and for the holder to stop.
func (s *session) lostAt() time.Duration { return s.renewedAt + s.ttl/10*9 }

// hasReached reports whether the clock shows the state InDoubt or Lost, or a later one.
func (s *session) hasReached(state LockState) bool {
	unrenewed := bootTime() - time.Duration(s.lastRenewal.Load())
	return unrenewed >= s.ttl/10*9 || state == InDoubt && unrenewed >= s.ttl/2
}

func (s *session) usable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stateLocked() != Lost && !s.retired && (len(s.locks) > 0 || bootTime() < s.renewedAt+s.ttl/4)
}

func (s *session) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retired = true
}

func (s *session) stateLocked() LockState {
	switch now := bootTime(); {
	case s.loss != nil:
	case s.ctx.Err() != nil:
		s.loseLocked(s.client.interruption(s.ctx))
	case now >= s.lostAt():
		s.loseLocked(newError(CodeUnavailable, "the session could not be renewed within its TTL"))
	case now >= s.renewedAt+s.ttl/2:
		return InDoubt
	default:
		return Held
	}
	return Lost
}

func (s *session) loseLocked(reason *Error) {
	s.loss = reason
	s.end()
	for l := range s.locks {
		l.loseLocked(reason)
	}
}

// tick reports changes of state, and starts the requests that are due. It returns false once the session is lost.
func (s *session) tick() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := range s.locks {
		l.reportLocked(l.stateLocked())
	}
	if s.stateLocked() == Lost {
		return false
	}
	now := bootTime()
	s.tickAt = s.lostAt()
	if s.pinned || len(s.locks) > 0 {
		if now >= s.renewAt {
			s.startRenewalLocked(now)
		}
		s.awaitBreaksLocked(now)
		s.tickAt = shorter(s.tickAt, shorter(s.renewAt, now+clockPollInterval))
	}
	s.timer.Reset(s.tickAt - now)
	return true
}

func (s *session) tickSoonLocked() {
	if soon := bootTime() + awaitEndDelay; soon < s.tickAt {
		s.tickAt = soon
		s.timer.Reset(awaitEndDelay)
	}
}

// startRenewalLocked never waits for the dialer. Earlier attempts stay open, because their member may only be slow.
func (s *session) startRenewalLocked(now time.Duration) {
	if s.renewing == nil {
		s.renewing = s.client.pool.takeNow()
	} else {
		s.renewing = s.client.newConnection(s.renewing.endpoint + 1)
	}
	s.renewAt = now + shorter(s.ttl/10, maxRenewalPause)
	go s.renew(s.renewing)
}

func (s *session) renew(conn *connection) {
	ctx, cancel := context.WithTimeout(s.ctx, shorter(s.ttl, maxSilenceLimit))
	defer cancel()
	var response struct {
		TTL int64 `json:",string"`
	}
	r := s.client.newRequest(repeatable, "lease/keepalive", object{"ID": s.lease})
	r.minWait = maxSilenceLimit
	err := s.client.send(ctx, conn, r, &response)
	r.discardStaleLogins(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stateLocked() == Lost || err != nil && err.Code != CodeNotFound:
	case response.TTL <= 0:
		s.loseLocked(newError(CodeNotFound, "the session has ended"))
	case r.sentAt > s.renewedAt:
		s.renewedAt, s.renewAt, s.renewing = r.sentAt, r.sentAt+s.ttl/4, nil
		s.lastRenewal.Store(int64(r.sentAt))
		s.checkUncoveredLocked()
	}
}
