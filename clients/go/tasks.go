package quorate

// This file runs work in the background, so that it does not depend on the goroutine that needed it first.

import (
	"context"
	"sync"
	"time"
)

const sharedTaskLimit = time.Minute // Ends a task for which no caller may be waiting any more.

// task is the result of a goroutine. Its fields are valid once done is closed.
type task[T any] struct {
	done  chan struct{}
	value T
	err   *Error
}

func startTask[T any](f func() (T, *Error)) *task[T] {
	t := &task[T]{done: make(chan struct{})}
	go func() {
		defer close(t.done)
		t.value, t.err = f()
	}()
	return t
}

func (t *task[T]) finished() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// wait returns a copy of the task's error, because callers amend it.
func (t *task[T]) wait(ctx context.Context, c *Client) (value T, err *Error) {
	select {
	case <-t.done:
	case <-ctx.Done():
	}
	if !t.finished() {
		return value, c.interruption(ctx)
	}
	if t.err != nil {
		return value, t.err.as(t.err.kind)
	}
	return t.value, nil
}

// shared holds a value that one request produces for all goroutines.
type shared[T interface{ usable() bool }] struct {
	produce func(context.Context) (T, *Error)
	mu      sync.Mutex
	latest  *task[T]
}

func (s *shared[T]) get(ctx context.Context, c *Client) (T, *Error) {
	for {
		s.mu.Lock()
		if t := s.latest; t == nil || t.finished() && (t.err != nil || !t.value.usable()) {
			s.latest = startTask(func() (T, *Error) {
				ctx, cancel := context.WithTimeout(c.closed, sharedTaskLimit)
				defer cancel()
				return s.produce(ctx)
			})
		}
		t := s.latest
		s.mu.Unlock()
		if value, err := t.wait(ctx, c); err == nil || !err.unanswered() || !c.sleep(ctx, minBackoff) {
			return value, err
		}
	}
}

// callQueue runs the calls of one listener in order, and never blocks the goroutine that adds them.
type callQueue struct {
	mu    sync.Mutex
	calls []func() // The first one is running.
}

func (q *callQueue) add(call func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls = append(q.calls, call)
	if len(q.calls) == 1 {
		go q.run()
	}
}

func (q *callQueue) run() {
	q.mu.Lock()
	for len(q.calls) > 0 {
		call := q.calls[0]
		q.mu.Unlock()
		call()
		q.mu.Lock()
		q.calls[0], q.calls = nil, q.calls[1:]
	}
	q.mu.Unlock()
}
