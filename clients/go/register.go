package quorate

import (
	"context"
	"sync/atomic"
	"time"
)

// Registration keeps a key in the store while this process lives. It is safe for concurrent use.
type Registration struct {
	client  *Client
	key     string
	value   []byte
	ttl     time.Duration
	stop    func() error
	session *session                // Only the background goroutine uses it.
	written atomic.Pointer[session] // The session of the key, or nil while the key may be missing.
}

// Register writes a key that disappears at most ttl after this process dies. The key is restored if it is deleted or
// its lease is lost. Register waits until the key is written. Afterwards, ctx has no effect.
func (c *Client) Register(ctx context.Context, key string, value []byte, ttl time.Duration) (r *Registration, err error) {
	if err := validateTTL(ttl); err != nil {
		return nil, err
	}
	r = &Registration{client: c, key: key, value: copyOf(value), ttl: ttl}
	if r.stop, err = c.maintain(ctx, r.writeAndWatch, r.revoke); err != nil {
		return nil, err
	}
	return r, nil
}

// Registered reports whether the key is written and its lease is not lost.
func (r *Registration) Registered() bool {
	s := r.written.Load()
	return s != nil && s.ctx.Err() == nil
}

// Close removes the key. If no member answers within the client's timeout, the key ends with its TTL.
func (r *Registration) Close() error { return r.stop() }

// writeAndWatch returns when the key must be written again.
func (r *Registration) writeAndWatch(ctx context.Context, ready func()) *Error {
	c := r.client
	if r.session == nil || r.session.ctx.Err() != nil {
		s, err := c.openSession(ctx, r.ttl, true)
		if err != nil {
			return err
		}
		r.session = s
	}
	s := r.session
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-s.ctx.Done():
		case <-ctx.Done():
		}
	}()
	var response struct{ Header responseHeader }
	put := c.newRequest(repeatable, "kv/put", object{"key": []byte(r.key), "value": r.value, "lease": s.lease})
	if err := c.do(ctx, put, &response); err != nil {
		if err.Code == CodeNotFound {
			s.end()
		}
		return err
	}
	// Writes are ignored, so that two processes with the same key do not overwrite each other forever.
	w := c.newWatcher(ctx, object{"key": []byte(r.key), "filters": []string{"NOPUT"}}, response.Header.Revision+1)
	if err := w.connect(); err != nil {
		return err
	}
	r.written.Store(s)
	defer r.written.Store(nil)
	ready()
	return w.awaitEvents()
}

func (r *Registration) revoke() *Error {
	if r.session == nil {
		return nil
	}
	r.session.end()
	err := r.client.call(context.Background(), deduplicated, "lease/revoke", object{"ID": r.session.lease}, &struct{}{})
	if err != nil && err.Code == CodeNotFound {
		return nil
	}
	return err
}
