package quorate

import (
	"context"
	"time"
)

const (
	awaitEndDelay    = 10 * time.Millisecond // A lock that is released within this time never causes an await-end.
	awaitEndInterval = time.Second
	maxAwaitedLocks  = 1000
)

// breakWatch notices that an operator has broken a lock, which the renewal of its session does not reveal.
type breakWatch struct {
	request   *request         // The open await-end request, if any.
	covered   map[uint64]*Lock // The locks of that request, by ticket.
	cancel    context.CancelFunc
	notBefore time.Duration
	checking  bool
}

// awaitBreaksLocked starts or replaces the await-end request if that covers more locks.
func (s *session) awaitBreaksLocked(now time.Duration) {
	b := &s.breaks
	if now < b.notBefore || len(b.covered) == maxAwaitedLocks {
		return
	}
	var held []*Lock
	needed := false
	for l := range s.locks {
		if l.ticket != 0 && len(held) < maxAwaitedLocks {
			held = append(held, l)
			needed = needed || b.covered[l.ticket] == nil && now >= l.grantedAt+awaitEndDelay
		}
	}
	if !needed {
		return
	}
	if b.request != nil {
		b.cancel()
	}
	var tickets []object
	b.covered = map[uint64]*Lock{}
	for _, l := range held {
		b.covered[l.ticket] = l
		tickets = append(tickets, object{"name": l.name, "ticket": l.ticket})
	}
	tickets[0]["others"] = tickets[1:]
	ctx, cancel := context.WithCancel(s.ctx)
	b.request, b.cancel, b.notBefore = s.client.newRequest(longPoll, "locks/await-end", tickets[0]), cancel, now+awaitEndInterval
	go s.awaitEnd(ctx, b.request)
}

func (s *session) awaitEnd(ctx context.Context, r *request) {
	var response struct {
		Ticket uint64 `json:",string"`
		Why    string
	}
	err := s.client.do(ctx, r, &response)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.breaks
	if b.request != r {
		return
	}
	if l := b.covered[response.Ticket]; err == nil && s.locks[l] {
		l.loseLocked(newError(CodeNotFound, response.Why))
		// The whole lease may be revoked. A renewal finds that out, but an idle session gets none.
		s.renewAt, s.retired = 0, s.retired || len(s.locks) == 0
		s.tickSoonLocked()
	}
	if err == nil {
		b.notBefore = 0
	}
	b.cancel()
	b.request, b.covered = nil, nil
}

// checkUncoveredLocked checks the locks that await-end does not cover, one after another.
func (s *session) checkUncoveredLocked() {
	b := &s.breaks
	var uncovered []*Lock
	for l := range s.locks {
		if l.ticket != 0 && b.covered[l.ticket] == nil {
			uncovered = append(uncovered, l)
		}
	}
	if b.checking || len(uncovered) == 0 {
		return
	}
	b.checking = true
	go func() {
		for i, l := range uncovered {
			holds, err := s.client.Holds(s.ctx, l.Token())
			s.mu.Lock()
			if err == nil && !holds {
				l.loseLocked(newError(CodeNotFound, "the cluster has ended the grant"))
			}
			b.checking = i+1 < len(uncovered)
			s.mu.Unlock()
		}
	}()
}
