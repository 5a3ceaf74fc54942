package quorate

// Other locks keep a session alive, so a ticket does not expire just because its own release has failed. Releases and
// withdrawals are therefore repeated in the background.

import "context"

// Release is ReleaseContext with the client's timeout.
func (l *Lock) Release() error { return l.ReleaseContext(context.Background()) }

// ReleaseContext releases the lock, and waits for the confirmation. If the lock was lost before, it returns Err. If ctx
// ends first, the error matches ErrOutcomeUnknown, the release continues in the background, and you may call it again.
// Do not pass the lock's own context, which the release cancels.
func (l *Lock) ReleaseContext(ctx context.Context) error {
	s := l.session
	s.mu.Lock()
	if l.stateLocked() == Lost {
		if l.release == nil && s.loss == nil { // The longest hold may have passed, and the holder has now stopped.
			l.release = l.startRelease()
		}
		s.mu.Unlock()
		return l.Err()
	}
	l.endLocked(Released)
	if l.release == nil || l.release.finished() && l.release.err != nil {
		l.release = l.startRelease()
	}
	release := l.release
	s.mu.Unlock()
	ctx, cancel := withDefaultTimeout(ctx, s.client.timeout)
	defer cancel()
	_, err := release.wait(ctx, s.client)
	if err != nil && ctx.Err() != nil {
		err.MayHaveHappened = true
	}
	return err.orNil()
}

func (l *Lock) startRelease() *task[struct{}] {
	c := l.session.client
	c.mu.Lock()
	defer c.mu.Unlock()
	c.releases[l] = startTask(func() (struct{}, *Error) {
		err := l.sendRelease()
		if err != nil {
			l.session.retire() // The ticket can now end only with its session.
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.releases, l)
		return struct{}{}, err
	})
	return c.releases[l]
}

func (l *Lock) sendRelease() *Error {
	s, c := l.session, l.session.client
	body := object{"name": l.name, "session": s.lease, "ticket": l.ticket}
	if l.ticket == 0 {
		body["call"] = l.call
	}
	var pauses backoff
	for {
		ctx, cancel := context.WithTimeout(c.closed, longer(s.ttl, c.timeout))
		err := c.call(ctx, deduplicated, "locks/release", body, &struct{}{})
		cancel()
		transient := err != nil && (err.unanswered() || err.MayHaveHappened || err.Code == CodeResourceExhausted)
		if !transient || !c.sleep(s.ctx, pauses.next()) {
			return err
		}
	}
}

// awaitReleases waits until the selected releases that are now in flight have ended, or until ctx is done.
func (c *Client) awaitReleases(ctx context.Context, selected func(*Lock) bool) {
	var pending []*task[struct{}]
	c.mu.Lock()
	for l, release := range c.releases {
		if selected(l) {
			pending = append(pending, release)
		}
	}
	c.mu.Unlock()
	for _, release := range pending {
		_, _ = release.wait(ctx, c)
	}
}
