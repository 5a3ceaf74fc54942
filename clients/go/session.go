package quorate

import (
	"context"
	"sync"
	"time"
)

// session is the lease of one request for a lock. Its times are those of bootTime.
type session struct {
	lease     int64
	ttl       time.Duration
	renewedAt time.Duration // When the last successful renewal was sent.
	calls     uint64
}

func (s session) renewAt() time.Duration { return s.renewedAt + s.ttl/4 }
func (s session) doubtAt() time.Duration { return s.renewedAt + s.ttl/2 }

// lostAt leaves the last tenth of the TTL for clock drift, and for the holder to stop.
func (s session) lostAt() time.Duration { return s.renewedAt + s.ttl/10*9 }

// sessionPool keeps the sessions of ended requests, so that the next request needs no new lease. Idle sessions expire.
type sessionPool struct {
	mu   sync.Mutex
	idle []session
}

func (p *sessionPool) take(ttl time.Duration) (taken session, found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, kept := bootTime(), p.idle[:0]
	for _, s := range p.idle {
		switch {
		case now >= s.renewAt():
		case !found && s.ttl == ttl:
			taken, found = s, true
		default:
			kept = append(kept, s)
		}
	}
	p.idle = kept
	return taken, found
}

// putBack requires that the cluster has confirmed the end of the session's request. Otherwise a renewal could keep
// that request alive.
func (p *sessionPool) putBack(s session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}

func (c *Client) openSession(ctx context.Context, ttl time.Duration) (session, *Error) {
	s, found := c.sessions.take(ttl)
	// Finding a member that works may use up half of the TTL. A second request is fast.
	for tries := 0; !found && tries < 2; tries++ {
		var response struct {
			ID int64 `json:",string"`
		}
		sentAt := bootTime()
		if err := c.call(ctx, repeatable, "lease/grant", object{"TTL": ttl / time.Second}, &response); err != nil {
			return session{}, err
		}
		s = session{lease: response.ID, ttl: ttl, renewedAt: sentAt}
		found = bootTime() < s.doubtAt()
	}
	s.calls++
	return s, nil
}
