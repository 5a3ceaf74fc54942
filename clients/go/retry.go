package quorate

// This file sends requests to whichever member works, and decides which failures are safe to retry.

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"
)

const minBackoff, maxBackoff = 50 * time.Millisecond, time.Second

type effect int

const (
	repeatable   effect = iota // A read, or a request whose effect does not matter if it fails.
	longPoll                   // A repeatable request that waits for other clients.
	deduplicated               // A write that the server applies at most once, however often it is sent.
	write                      // A write that is sent again only if no member can have executed it.
)

// call sends a request, and decodes its response. It applies the default timeout if ctx has no deadline.
func (c *Client) call(ctx context.Context, e effect, path string, body object, response any, fences ...Token) *Error {
	ctx, cancel := withDefaultTimeout(ctx, c.timeout)
	defer cancel()
	r := c.newRequest(e, path, body)
	r.fences = fences
	return c.do(ctx, r, response)
}

// do is like call, but only ctx limits the time.
func (c *Client) do(ctx context.Context, r *request, response any) *Error {
	return c.retry(ctx, r, func() *Error { return c.send(ctx, nil, r, response) })
}

// doWithin is like do, with a timeout.
func (c *Client) doWithin(ctx context.Context, timeout time.Duration, r *request, response any) *Error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.do(ctx, r, response)
}

// send is exchange with a login.
func (c *Client) send(ctx context.Context, conn *connection, r *request, response any) (err *Error) {
	if r.token, err = c.authToken(ctx, r, c.space); err == nil {
		return c.exchange(ctx, conn, r, response)
	}
	if conn != nil {
		conn.close()
	}
	return err
}

// openStream is open with a login.
func (c *Client) openStream(ctx context.Context, r *request) (_ *stream, err *Error) {
	if r.token, err = c.authToken(ctx, r, c.space); err != nil {
		return nil, err
	}
	return c.open(ctx, nil, r)
}

// retry calls attempt until it succeeds, ctx ends, or another attempt would be useless or unsafe.
func (c *Client) retry(ctx context.Context, r *request, attempt func() *Error) *Error {
	var last *Error
	uncertain, loggedInAgain, pauses := false, false, backoff{round: len(c.endpoints)}
	for {
		if err := c.interruption(ctx); err != nil {
			if last != nil && err.Code == CodeDeadlineExceeded && !errors.Is(last, err.cause) {
				err.Message = "timed out: " + last.Message
			}
			err.MayHaveHappened = uncertain
			return err
		}
		r.logins = nil
		if last = attempt(); last == nil {
			return nil
		}
		uncertain = uncertain || last.MayHaveHappened && (r.effect == deduplicated || r.effect == write)
		if !loggedInAgain && r.discardStaleLogins(last) {
			loggedInAgain = true
			continue
		}
		if last.unanswered() && c.interruption(ctx) != nil {
			continue // Reports the interruption.
		}
		if last.Code != CodeUnavailable || (uncertain && r.effect == write) {
			last.MayHaveHappened = uncertain
			return last
		}
		loggedInAgain = false
		if bootTime()-r.sentAt >= minSilenceLimit { // The attempt itself was a long pause.
			pauses.reset()
		}
		c.sleep(ctx, pauses.next())
	}
}

// backoff yields pauses that double, with jitter.
type backoff struct {
	round    int // If set, only each round of this many failures is followed by a pause.
	failures int
	pause    time.Duration
	reason   string // The failure that was logged last.
}

func (b *backoff) reset() { b.failures, b.pause = 0, 0 }

func (b *backoff) next() time.Duration {
	b.failures++
	if b.failures < b.round {
		return 0
	}
	b.failures, b.pause = 0, longer(minBackoff, shorter(2*b.pause, maxBackoff))
	return jitter(b.pause)
}

// jitter returns a duration between half of limit and limit.
func jitter(limit time.Duration) time.Duration {
	return limit/2 + time.Duration(randomNumber()%uint64(limit/2))
}

// sleep returns false if ctx is done or the client is closed before the time has passed.
func (c *Client) sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	case <-c.closed.Done():
		return false
	}
}

func percentEncode(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func withDefaultTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

func longer(a, b time.Duration) time.Duration { return -shorter(-a, -b) }
