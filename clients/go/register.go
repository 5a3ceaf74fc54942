package quorate

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// Registration keeps a key in the store while this process lives. It is safe for concurrent use.
type Registration struct {
	client  *Client
	key     string
	value   atomic.Pointer[[]byte]
	status  RecipeStatus
	ttl     time.Duration
	stop    func() error
	session atomic.Pointer[session]
	ownsKey atomic.Bool

	// The lease of the predecessor, and later the registration's own last one. It is nil before the first read. Only the
	// background goroutine uses it.
	replaceableLease *int64
}

// Register writes a key that disappears at most ttl after this process dies. The key is restored if it is deleted or
// its lease is lost. Register waits until the key is written. Afterwards, ctx has no effect.
//
// It replaces only the process that has the key now. A later owner keeps the key. A key without a lease is refused.
func (c *Client) Register(ctx context.Context, key string, value []byte, ttl time.Duration) (r *Registration, err error) {
	if err := validateTTL(ttl); err != nil {
		return nil, err
	}
	r, value = &Registration{client: c, key: key, ttl: ttl}, copyOf(value)
	r.value.Store(&value)
	if r.stop, err = c.maintain(ctx, &r.status, r.writeAndWatch, r.revoke); err != nil {
		return nil, err
	}
	return r, nil
}

// Registered reports whether the key is this registration's, and not that of another process.
func (r *Registration) Registered() bool {
	s := r.session.Load()
	return r.ownsKey.Load() && s.ctx.Err() == nil && !s.hasReached(Lost)
}

// State returns Working only while Registered is true.
func (r *Registration) State() RecipeState { return r.status.stateIf(r.Registered()) }

// SetValue changes the key's value, or the one that it gets once it is this registration's. After a failure, call it
// again.
func (r *Registration) SetValue(ctx context.Context, value []byte) error {
	ctx, cancel := withDefaultTimeout(ctx, r.client.timeout)
	defer cancel()
	value = copyOf(value)
	r.value.Store(&value)
	if !r.Registered() {
		return nil
	}
	return r.update(ctx, r.session.Load()).orNil()
}

// Close removes the key. If no member answers within the client's timeout, the key ends with its TTL.
func (r *Registration) Close() error { return r.stop() }

// writeAndWatch keeps the key until the session or the watch fails.
func (r *Registration) writeAndWatch(ctx context.Context, ready func()) *Error {
	c := r.client
	if old := r.session.Load(); old == nil || old.ctx.Err() != nil {
		s, err := c.openSession(ctx, r.ttl, true)
		if err != nil {
			return err
		}
		r.session.Store(s)
	}
	s := r.session.Load()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-s.ctx.Done():
		case <-ctx.Done():
		}
	}()

	defer r.ownsKey.Store(false)
	read, err := r.claimKey(ctx, s)
	if err != nil {
		return err
	}
	w := c.newWatcher(ctx, keyRange(r.key, false), read.Revision+1)
	w.seen = read
	if err := w.connect(); err != nil {
		return err
	}
	ready()

	for {
		if err := w.awaitEvents(); err != nil {
			return err
		}
		w.events = nil
		if _, err := r.claimKey(ctx, s); err != nil {
			return err
		}
	}
}

// claimKey writes the key until it is as it should be, or belongs to somebody else. It returns the header of the read
// that has shown this.
func (r *Registration) claimKey(ctx context.Context, s *session) (responseHeader, *Error) {
	c := r.client
	for {
		var read rangeResponse
		if err := c.do(ctx, c.newRequest(repeatable, "kv/range", keyRange(r.key, false)), &read); err != nil {
			return read.Header, err
		}
		var item KeyValue
		exists, lease := len(read.Kvs) > 0, read.LastLease
		if exists {
			item = read.Kvs[0]
		}
		if exists && lease == 0 && r.replaceableLease == nil {
			message := fmt.Sprintf("the key %q is permanent, and a registration would delete it at its end", r.key)
			return read.Header, newError(CodeInvalidArgument, message)
		}

		owns := lease == s.lease
		r.ownsKey.Store(owns)
		if owns || r.replaceableLease == nil {
			r.replaceableLease = &lease
		}
		mayWrite := !exists || lease != 0 && lease == *r.replaceableLease
		if !mayWrite || owns && bytes.Equal(item.Value, *r.value.Load()) {
			return read.Header, nil
		}

		// The comparison makes this safe to repeat, and harmless if it arrives late.
		body := object{"compare": []object{hasRevision(r.key, item.ModRevision)}, "success": []object{{"request_put": r.putRequest(s)}}}
		if err := c.do(ctx, c.newRequest(repeatable, "kv/txn", body), &struct{}{}); err != nil {
			if err.Code == CodeNotFound {
				s.end()
			}
			return read.Header, err
		}
	}
}

// update writes the value only if the key still has this lease, because another process may have taken it meanwhile.
func (r *Registration) update(ctx context.Context, s *session) *Error {
	body := object{
		"compare": []object{{"key": []byte(r.key), "target": "LEASE", "lease": s.lease}},
		"success": []object{{"request_put": r.putRequest(s)}},
	}
	return r.client.do(ctx, r.client.newRequest(repeatable, "kv/txn", body), &struct{}{})
}

func (r *Registration) putRequest(s *session) object {
	return object{"key": []byte(r.key), "value": *r.value.Load(), "lease": s.lease}
}

func (r *Registration) revoke() *Error {
	s := r.session.Load()
	if s == nil {
		return nil
	}
	s.end()
	return r.client.revokeLease(context.Background(), s.lease)
}
