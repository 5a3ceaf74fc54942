package quorate

// This file sends requests to whichever member works, logs in, and decides which failures are safe to retry.

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	backoffStep = 50 * time.Millisecond
	maxBackoff  = time.Second
	resendAfter = 10 * time.Second
)

// errResend starts an attempt again, without counting it as a failure of the member.
var errResend = newError(CodeUnavailable, "the request must be sent again")

type effect int

const (
	repeatable   effect = iota // A read, or a request whose effect does not matter if it fails.
	deduplicated               // A write that the server applies at most once, however often it is sent.
	write                      // A write that is sent again only if no member can have executed it.
)

type login struct {
	user, password string
	token          string // Empty if authentication is disabled.
	valid          bool
}

// call sends a request, and decodes its response. It applies the default timeout if ctx has no deadline.
func (c *Client) call(ctx context.Context, e effect, path string, body object, response any, fences ...Token) *Error {
	ctx, cancel := withDefaultTimeout(ctx, c.timeout)
	defer cancel()
	return c.retry(ctx, e, func(m *member) *Error { return c.send(ctx, m, path, body, response, fences) })
}

// await sends a repeatable request that may wait as long as ctx allows. The request is sent again periodically,
// because behind a load balancer its own connection can be dead while probes succeed.
func (c *Client) await(ctx context.Context, path string, body object, response any) *Error {
	return c.retry(ctx, repeatable, func(m *member) *Error {
		attempt, cancel := context.WithTimeout(ctx, resendAfter)
		defer cancel()
		err := c.send(attempt, m, path, body, response, nil)
		if err != nil && attempt.Err() != nil && ctx.Err() == nil {
			return errResend
		}
		return err
	})
}

func (c *Client) send(ctx context.Context, m *member, path string, body object, response any, fences []Token) *Error {
	header, err := c.header(ctx)
	if err != nil {
		return err
	}
	if len(fences) > 0 {
		header.Set("Quorate-Fence", fenceText(fences))
	}
	return c.exchange(ctx, m, request{path, body, header}, response)
}

// retry calls attempt until it succeeds, ctx ends, or another attempt would be useless or unsafe.
func (c *Client) retry(ctx context.Context, e effect, attempt func(*member) *Error) *Error {
	var last *Error
	uncertain, loggedInAgain, failures := false, false, 0
	for {
		if err := c.interruption(ctx); err != nil {
			if last != nil && err.Code == CodeDeadlineExceeded && !errors.Is(last, err.cause) {
				err.Message = "timed out: " + last.Message
			}
			err.MayHaveHappened = uncertain
			return err
		}
		m := c.current.Load()
		switch err := attempt(m); err {
		case nil:
			return nil
		case errResend:
			continue
		default:
			last = err
		}
		uncertain = uncertain || (last.MayHaveHappened && e != repeatable)
		if !loggedInAgain && last.staleLogin() && c.forgetAuthTokens() {
			loggedInAgain = true
			continue
		}
		interrupted := c.interruption(ctx)
		if last.unanswered() && (interrupted == nil || interrupted.unanswered()) {
			c.failOver(m)
		}
		if interrupted != nil && last.unanswered() {
			continue // Reports the interruption.
		}
		if last.Code != CodeUnavailable || (uncertain && e == write) {
			last.MayHaveHappened = uncertain
			return last
		}
		loggedInAgain = false
		if failures++; failures%len(c.members) == 0 {
			c.sleep(ctx, shorter(backoffStep*time.Duration(failures/len(c.members)), maxBackoff))
		}
	}
}

// failOver sends further requests to the next member, unless another goroutine has already left m.
func (c *Client) failOver(m *member) {
	c.current.CompareAndSwap(m, c.members[(m.index+1)%len(c.members)])
}

// SignIn logs in to another space, for that space's keys in Transact.
func (c *Client) SignIn(ctx context.Context, space, user, password string) error {
	ctx, cancel := withDefaultTimeout(ctx, c.timeout)
	defer cancel()
	c.setLogin(space, login{user: user, password: password})
	_, err := c.authToken(ctx, space)
	return err.orNil()
}

func (c *Client) setLogin(space string, l login) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logins[space] = l
}

// forgetAuthTokens returns false if the client has no login to repeat.
func (c *Client) forgetAuthTokens() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for space, l := range c.logins {
		l.valid = false
		c.logins[space] = l
	}
	return len(c.logins) > 0
}

// authToken returns the auth token for a space, and logs in if necessary. It is empty if no login is needed.
func (c *Client) authToken(ctx context.Context, space string) (string, *Error) {
	c.mu.Lock()
	l, found := c.logins[space]
	c.mu.Unlock()
	if !found || l.valid {
		return l.token, nil
	}
	var response struct{ Token string }
	body := object{"name": l.user, "password": l.password}
	err := c.retry(ctx, repeatable, func(m *member) *Error {
		return c.exchange(ctx, m, request{"auth/authenticate", body, spaceHeader(space)}, &response)
	})
	if err != nil && !strings.Contains(err.Message, "authentication is not enabled") {
		return "", err
	}
	l.token, l.valid = response.Token, true
	c.setLogin(space, l)
	return l.token, nil
}

func (c *Client) header(ctx context.Context) (http.Header, *Error) {
	header := spaceHeader(c.space)
	token, err := c.authToken(ctx, c.space)
	if token != "" {
		header.Set("Authorization", token)
	}
	return header, err
}

func spaceHeader(space string) http.Header {
	header := http.Header{}
	if space != "" {
		header.Set("Quorate-Space", percentEncode(space))
	}
	return header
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
