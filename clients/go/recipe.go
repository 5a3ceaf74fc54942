package quorate

// This file has the retry loops that the recipes share.

import (
	"context"
	"errors"
	"log"
	"time"
)

// repeat calls step until ctx is done, the client closes, or step fails permanently.
func (c *Client) repeat(ctx context.Context, step func(context.Context) *Error) error {
	ctx, leave := c.enter(ctx)
	defer leave()
	var pauses backoff
	for ctx.Err() == nil {
		switch err := step(ctx); {
		case err == nil:
			pauses.reset()
		case err.permanent():
			return err
		default:
			c.sleep(ctx, pauses.after(ctx, err))
		}
	}
	return c.interruption(ctx)
}

// maintain repeats step in the background until the returned function or Close stops it, and then calls cleanUp. It
// returns when step first calls ready. Only until then do ctx and permanent failures end the work.
func (c *Client) maintain(ctx context.Context, step func(ctx context.Context, ready func()) *Error, cleanUp func() *Error) (func() error, error) {
	running, leave := c.enter(context.Background())
	running, cancel := context.WithCancel(running)
	started, ready := context.WithCancel(context.Background())
	refused := make(chan *Error, 1)
	work := startTask(func() (struct{}, *Error) {
		defer leave()
		var pauses backoff
		for running.Err() == nil {
			start := time.Now()
			err := step(running, ready)
			if err != nil && (err.permanent() || err.reason == reasonFenced) && started.Err() == nil {
				refused <- err
				break
			}
			if time.Since(start) > maxBackoff {
				pauses.reset()
			}
			c.sleep(running, pauses.after(running, err))
		}
		return struct{}{}, cleanUp()
	})
	var err *Error
	select {
	case <-started.Done():
		return func() error {
			cancel()
			<-work.done
			return work.err.orNil()
		}, nil
	case err = <-refused:
	case <-running.Done():
		err = c.interruption(running)
		if len(refused) > 0 {
			err = <-refused
		}
	case <-ctx.Done():
		err = c.interruption(ctx)
	}
	cancel()
	return nil, err
}

// after is like next, and logs the first failure of a series.
func (b *backoff) after(ctx context.Context, err *Error) time.Duration {
	if b.pause == 0 && ctx.Err() == nil {
		logFailure("a recipe will try again", err.orNil())
	}
	return b.next()
}

// logFailure reports an error that no caller can receive.
func logFailure(subject string, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Printf("quorate: %s: %v", subject, err)
	}
}
