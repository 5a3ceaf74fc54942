package quorate

import (
	"context"
	"fmt"
	"strings"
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
	events       []Event
}

type watchResponse struct {
	Header          responseHeader
	Canceled        bool
	CancelReason    string `json:"cancel_reason"`
	CompactRevision int64  `json:"compact_revision,string"`
	Events          []struct {
		Type string
		Kv   wireKeyValue
	}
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

func (c *Client) watch(ctx context.Context, keys object, fromRevision int64) (*Watcher, error) {
	w := &Watcher{client: c, keys: keys, nextRevision: fromRevision}
	w.ctx, w.cancel = context.WithCancel(ctx)
	// The stream outlives the timeout, so the timeout cannot be part of its context.
	timeout := time.AfterFunc(c.timeout, w.cancel)
	err := c.retry(w.ctx, repeatable, w.connect)
	if !timeout.Stop() {
		err = &Error{Code: CodeDeadlineExceeded, Message: "timed out: no member started the watch"}
	}
	if err != nil {
		w.cancel()
		return nil, err
	}
	return w, nil
}

// Next blocks until the next event, however long no member is reachable. If history is missing, the error matches
// ErrCompacted. After Close, it matches context.Canceled.
func (w *Watcher) Next() (Event, error) {
	for len(w.events) == 0 {
		if err := w.read(); err != nil {
			return Event{}, err
		}
	}
	event := w.events[0]
	w.events = w.events[1:]
	return event, nil
}

// Close ends the watch.
func (w *Watcher) Close() error {
	w.cancel()
	return nil
}

func (w *Watcher) connect(m *member) *Error {
	header, err := w.client.header(w.ctx)
	if err != nil {
		return err
	}
	header.Set("Grpc-Metadata-Hasleader", "true") // A member without a leader ends the watch instead of staying silent.
	w.keys["start_revision"], w.keys["progress_notify"] = w.nextRevision, true
	w.stream, err = w.client.open(w.ctx, m, request{"watch", object{"create_request": w.keys}, header}, true)
	if err != nil {
		return err
	}
	created, err := w.receive()
	if err == nil && w.nextRevision == 0 {
		w.nextRevision = created.Header.Revision + 1
	}
	return err
}

func (w *Watcher) read() *Error {
	if w.stream == nil {
		if err := w.client.retry(w.ctx, repeatable, w.connect); err != nil {
			return err
		}
	}
	m := w.stream.member
	response, err := w.receive()
	if err != nil {
		if err.Code == CodeOutOfRange || err.Code == CodePermissionDenied {
			return err
		}
		if w.client.sleep(w.ctx, backoffStep) && err.unanswered() {
			w.client.failOver(m)
		}
		return nil
	}
	seen := response.Header.Revision // A response without events reports progress.
	for _, event := range response.Events {
		seen = event.Kv.ModRevision
		w.events = append(w.events, Event{string(event.Kv.Key), event.Kv.Value, event.Type == "DELETE", seen})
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
	case strings.Contains(response.CancelReason, "permission denied"):
		err = newError(CodePermissionDenied, response.CancelReason)
	case response.Canceled:
		err = newError(CodeCanceled, response.CancelReason)
	default:
		return response, nil
	}
	w.stream.close()
	w.stream = nil
	return response, err
}
