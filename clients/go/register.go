package quorate

import (
	"bytes"
	"context"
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
}

// Register writes a key that disappears at most ttl after this process dies. The key is restored if it is deleted or
// its lease is lost. Register waits until the key is written. Afterwards, ctx has no effect.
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

// writeAndWatch returns when the key must be written again.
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

	written, err := r.write(ctx, s)
	if err != nil {
		return err
	}
	// The watch includes this put, which may have overtaken one with a newer value.
	w := c.newWatcher(ctx, keyRange(r.key, false), written.Revision)
	w.seen = written
	if err := w.connect(); err != nil {
		return err
	}
	r.ownsKey.Store(true)
	defer r.ownsKey.Store(false)
	ready()
	return r.awaitFreeKey(w, s)
}

func (r *Registration) write(ctx context.Context, s *session) (responseHeader, *Error) {
	var response struct{ Header responseHeader }
	err := r.client.do(ctx, r.client.newRequest(repeatable, "kv/put", r.putRequest(s)), &response)
	if err != nil && err.Code == CodeNotFound {
		s.end()
	}
	return response.Header, err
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

func (r *Registration) awaitFreeKey(w *Watcher, s *session) *Error {
	for {
		if err := w.awaitEvents(); err != nil {
			return err
		}
		w.events = nil
		var found rangeResponse
		err := r.client.do(w.ctx, r.client.newRequest(repeatable, "kv/range", keyRange(r.key, false)), &found)
		if err != nil || len(found.Kvs) == 0 || found.Kvs[0].Lease == 0 {
			return err
		}

		// A key with another lease stays, or two processes would overwrite each other forever.
		r.ownsKey.Store(found.Kvs[0].Lease == s.lease)
		if r.ownsKey.Load() && !bytes.Equal(found.Kvs[0].Value, *r.value.Load()) {
			if err := r.update(w.ctx, s); err != nil {
				return err
			}
		}
	}
}

func (r *Registration) revoke() *Error {
	s := r.session.Load()
	if s == nil {
		return nil
	}
	s.end()
	err := r.client.call(context.Background(), deduplicated, "lease/revoke", object{"ID": s.lease}, &struct{}{})
	if err != nil && err.Code == CodeNotFound {
		return nil
	}
	return err
}
