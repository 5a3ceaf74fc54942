package quorate

import (
	"context"
	"sync/atomic"
)

// login is the result of one authentication.
type login struct {
	token   string // Empty if authentication is disabled.
	refused atomic.Bool
}

func (l *login) usable() bool { return !l.refused.Load() }

// SignIn logs in to another space, for that space's keys in Transact.
func (c *Client) SignIn(ctx context.Context, space, user, password string) error {
	ctx, cancel := withDefaultTimeout(ctx, c.timeout)
	defer cancel()
	_, err := c.setUser(space, fixedCredentials(user, password)).get(ctx, c)
	return err.orNil()
}

type credentials = func(context.Context) (user, password string, err error)

func fixedCredentials(user, password string) credentials {
	return func(context.Context) (string, string, error) { return user, password, nil }
}

func (c *Client) setUser(space string, ask credentials) *shared[*login] {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logins[space] = &shared[*login]{produce: func(ctx context.Context) (*login, *Error) {
		user, password, failure := ask(ctx)
		if failure != nil {
			return nil, &Error{Code: CodeUnknown, Message: "the function for the credentials has failed: " + failure.Error(), cause: failure}
		}

		var response struct{ Token string }
		r := c.newRequest(repeatable, "auth/authenticate", object{"name": user, "password": password})
		r.space = space
		err := c.retry(ctx, r, func() *Error { return c.exchange(ctx, nil, r, &response) })
		if err != nil && err.Code != CodeFailedPrecondition { // That code means that authentication is disabled.
			return nil, err
		}
		return &login{token: response.Token}, nil
	}}
	return c.logins[space]
}

// authToken logs in to a space if necessary, and records that r carries the token. It is empty if there is no user.
func (c *Client) authToken(ctx context.Context, r *request, space string) (string, *Error) {
	c.mu.Lock()
	logins := c.logins[space]
	c.mu.Unlock()
	if logins == nil {
		return "", nil
	}
	l, err := logins.get(ctx, c)
	if err != nil {
		return "", err
	}
	r.logins = append(r.logins, l)
	return l.token, nil
}

// discardStaleLogins reports whether err has refused auth tokens of r. Newer tokens of the client stay valid.
func (r *request) discardStaleLogins(err *Error) bool {
	if err == nil || err.reason != reasonStaleLogin {
		return false
	}
	for _, l := range r.logins {
		l.refused.Store(true)
	}
	return len(r.logins) > 0
}
