package quorate

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Event is one change of a key.
type Event struct {
	Key      string
	Value    []byte
	Deleted  bool
	Revision int64
}

// Watcher reports changes in revision order. If its member fails, it resumes on another one without missing or
// repeating an event. One goroutine may call Next at a time, and any goroutine may call Close.
type Watcher struct {
	client       *Client
	ctx          context.Context
	cancel       context.CancelFunc
	keys         object
	nextRevision int64
	stream       *stream // Nil while the watcher is disconnected.
	createdAt    int64   // The member's revision when the stream was opened.
	history
	events     []Event
	forwarding sync.Once
	channel    chan Event
	failure    atomic.Pointer[Error]
}

// history identifies the sequence of revisions that a watch has followed.
type history struct {
	seen      responseHeader // The cluster, and its highest known revision.
	historyID uint64         // Zero until a member has reported one.
}

// Watch starts to watch a key, until ctx is done or the Watcher is closed. If fromRevision is zero, it reports the
// changes after this call.
func (c *Client) Watch(ctx context.Context, key string, fromRevision int64) (*Watcher, error) {
	return c.watch(ctx, keyRange(key, false), fromRevision)
}

// WatchPrefix is like Watch, for all keys with a prefix.
func (c *Client) WatchPrefix(ctx context.Context, prefix string, fromRevision int64) (*Watcher, error) {
	return c.watch(ctx, keyRange(prefix, true), fromRevision)
}

func (c *Client) newWatcher(ctx context.Context, keys object, fromRevision int64) *Watcher {
	w := &Watcher{client: c, keys: keys, nextRevision: fromRevision, channel: make(chan Event)}
	w.ctx, w.cancel = context.WithCancel(ctx)
	return w
}

func (c *Client) watch(ctx context.Context, keys object, fromRevision int64) (*Watcher, error) {
	w := c.newWatcher(ctx, keys, fromRevision)
	if err := w.start(); err != nil {
		return nil, err
	}
	return w, nil
}

// start connects within the client's timeout. If it fails, it closes the watcher.
func (w *Watcher) start() *Error {
	// The stream outlives the timeout, so the timeout cannot be part of its context.
	timeout := time.AfterFunc(w.client.timeout, w.cancel)
	err := w.connect()
	if !timeout.Stop() {
		err = &Error{Code: CodeDeadlineExceeded, Message: "timed out: no member started the watch"}
	}
	if err != nil {
		w.cancel()
	}
	return err
}

// Next blocks until the next event, however long no member is reachable. If history is missing, the error matches
// ErrCompacted. After Close, it matches context.Canceled.
func (w *Watcher) Next() (Event, error) {
	if err := w.awaitEvents(); err != nil {
		return Event{}, err
	}
	event := w.events[0]
	w.events = w.events[1:]
	return event, nil
}

// Events returns the events as a channel, for use in select. The channel is closed when the watch ends, and Err then
// gives the reason. After the first call, do not call Next.
func (w *Watcher) Events() <-chan Event {
	w.forwarding.Do(func() {
		go func() {
			defer close(w.channel)
			w.failure.Store(w.forward())
		}()
	})
	return w.channel
}

// Err returns why the channel of Events was closed, or nil while it is open.
func (w *Watcher) Err() error { return w.failure.Load().orNil() }

// Close ends the watch.
func (w *Watcher) Close() error {
	w.cancel()
	return nil
}

func (w *Watcher) forward() *Error {
	for {
		if err := w.awaitEvents(); err != nil {
			return err
		}
		select {
		case w.channel <- w.events[0]:
			w.events = w.events[1:]
			continue
		case <-w.ctx.Done():
		case <-w.client.closed.Done():
		}
		return w.client.interruption(w.ctx)
	}
}

// awaitEvents reads and reconnects until there is an event.
func (w *Watcher) awaitEvents() *Error {
	var pauses backoff
	for len(w.events) == 0 {
		if w.stream == nil {
			if err := w.connect(); err != nil {
				return err
			}
		}
		switch err := w.read(); {
		case err == nil:
			pauses.reset()
		case err.Code == CodeOutOfRange || err.Code == CodePermissionDenied:
			return err
		default:
			w.client.sleep(w.ctx, pauses.next())
		}
	}
	return nil
}

func (w *Watcher) connect() *Error {
	c := w.client
	w.keys["start_revision"], w.keys["progress_notify"], w.keys["report_history"] = w.nextRevision, true, true
	r := c.newRequest(longPoll, "watch", object{"create_request": w.keys})
	var created watchResponse
	err := c.retry(w.ctx, r, func() (err *Error) {
		if w.stream, err = c.openStream(w.ctx, r); err != nil {
			return err
		}
		created, err = w.receive()
		return err
	})
	if err != nil {
		return err
	}

	if err := w.checkHistory(created); err != nil {
		w.stream.close()
		w.stream = nil
		return err
	}
	w.createdAt = created.Header.Revision
	if w.nextRevision == 0 {
		w.nextRevision = w.createdAt + 1
	}
	return nil
}

// checkHistory notices a restore or an empty disk. If the history has no id of its own, that shows only in the
// cluster's id, or in a revision that has gone back.
func (w *Watcher) checkHistory(created watchResponse) *Error {
	c, replaced := w.client, newError(CodeOutOfRange, "the store has another history now, as after a restore").as(ErrCompacted)
	isOtherCluster := w.seen.ClusterID != 0 && w.seen.ClusterID != created.Header.ClusterID
	isOtherHistory := w.historyID != 0 && created.HistoryID != 0 && w.historyID != created.HistoryID
	if isOtherCluster || isOtherHistory {
		return replaced
	}
	if created.HistoryID != 0 {
		w.historyID = created.HistoryID
	}
	if created.Header.Revision >= w.seen.Revision {
		w.seen = created.Header
		return nil
	}

	// The member may only lag behind, but a read does not.
	var current rangeResponse
	if err := c.do(w.ctx, c.newRequest(repeatable, "kv/range", object{"key": w.keys["key"], "count_only": true}), &current); err != nil {
		return err
	}
	if current.Header.Revision < w.seen.Revision {
		return replaced
	}
	return nil
}

// read processes one message of the open stream. All earlier events must have been taken.
func (w *Watcher) read() *Error {
	response, err := w.receive()
	if err != nil {
		return err
	}
	seen := response.Header.Revision // A response without events reports progress.
	w.events = response.Events
	if len(w.events) > 0 {
		seen = w.events[len(w.events)-1].Revision
	} else {
		w.stream.decoder.shrink()
	}
	if response.Header.Revision > w.seen.Revision {
		w.seen.Revision = response.Header.Revision
	}
	if seen >= w.nextRevision {
		w.nextRevision = seen + 1
	}
	return nil
}

// receive returns the next response, and disconnects if it fails.
func (w *Watcher) receive() (response watchResponse, err *Error) {
	switch err = w.stream.receive(&response); {
	case err != nil:
	case response.CompactRevision != 0:
		message := fmt.Sprintf("the history before revision %d was compacted", response.CompactRevision)
		err = newError(CodeOutOfRange, message).as(ErrCompacted)
	case response.Canceled:
		err = w.refusal(response.CancelReason)
	default:
		return response, nil
	}
	w.stream.close()
	w.stream = nil
	return response, err
}

// refusal decodes a reason of the form "rpc error: code = NAME desc = ...".
func (w *Watcher) refusal(reason string) *Error {
	err := newError(CodeCanceled, reason)
	switch name, _, _ := strings.Cut(strings.TrimPrefix(reason, "rpc error: code = "), " "); name {
	case "Unauthenticated":
		err.Code, err.reason = CodeUnauthenticated, reasonStaleLogin
	case "InvalidArgument":
		err.Code, err.reason = CodeInvalidArgument, reasonStaleLogin
	case "PermissionDenied":
		err.Code = CodePermissionDenied
	case "Unavailable":
		err.Code = CodeUnavailable
		w.client.pool.failOver(w.stream.conn)
	}
	return err
}
