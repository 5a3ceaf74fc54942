package quorate

// The server assigns the partitions. A worker is one ticket of a partitioned lock, with one stream on which the server
// grants partitions and asks for them back. docs/dev/client-libraries.md has the rules.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

// Share runs f once for each partition that this process owns. The partitions are numbered from zero, and the cluster
// spreads them evenly over all processes that use the name. These must pass the same number of partitions.
//
// The context of f ends when the partition must move, when the process's lock is in doubt or lost, or when Share must
// end. The partition moves only after f has returned, or after the session has ended. If f returns earlier, Share logs
// its error, and calls it again after a pause, with the same token.
//
// Share blocks and ends like Lead. Before it returns, it waits for all calls of f. It then hands the partitions over,
// and waits at most the client's timeout for the confirmation.
func (c *Client) Share(ctx context.Context, name string, partitions int,
	f func(ctx context.Context, partition int, token Token) error, options ...LockOption) error {
	partitioned := func(o *lockOptions) { o.request["mode"], o.request["places"] = "PARTITIONED", partitions }
	status := statusIn(options)
	acquire := c.acquirerFor(name, append(options[:len(options):len(options)], partitioned), status)
	err := c.repeat(ctx, status, func(ctx context.Context) *Error {
		return hold(ctx, InDoubt, acquire, func(ctx context.Context, l *Lock) *Error {
			w := &worker{client: c, lock: l, function: f, status: status}
			return w.run(ctx)
		})
	})

	// The caller may exit next, or share again with another number of partitions. Both need the ticket to be gone.
	releasing, cancel := context.WithTimeout(c.closed, c.timeout)
	defer cancel()
	c.awaitReleases(releasing, func(l *Lock) bool { return l.name == name })
	return err
}

// worker runs the partitions of one ticket.
type worker struct {
	client    *Client
	lock      *Lock
	function  func(context.Context, int, Token) error
	status    *RecipeStatus
	ctx       context.Context // Done when all functions must stop.
	stopAll   context.CancelFunc
	functions sync.WaitGroup
	releases  callQueue

	// Only the goroutine that reads the stream changes these fields.
	owned     []ownedPartition // A stack in the order of the tokens, without those that were asked back.
	lastToken atomic.Int64

	mu                            sync.Mutex
	stopped                       []int64 // The tokens for the next release.
	releaseIsQueued               bool
	streamFailure, releaseFailure *Error
	refusal                       *Error // Ends the recipe.
}

type ownedPartition struct {
	token int64
	stop  context.CancelFunc
}

type partitionChanges struct {
	Granted []struct {
		Number int
		Token  int64 `json:",string"`
	}
	StopFrom int64 `json:"stop_from,string"`
}

// run follows the server until ctx is done or a refusal ends the recipe. It then waits for all functions.
func (w *worker) run(ctx context.Context) *Error {
	w.ctx, w.stopAll = context.WithCancel(ctx)
	var pauses backoff
	for w.ctx.Err() == nil {
		err := w.follow(&pauses)
		if err.Code == CodeNotFound {
			w.lock.lose(err) // This cancels ctx.
			break
		}
		w.report(&w.streamFailure, err)
		w.client.pauseAfter(w.ctx, &pauses, err)
	}
	w.stopAll()
	w.release() // The server must learn of the leaving even if no function returns.

	// The lock's state may be Held again by now, but the worker no longer follows the server.
	w.mu.Lock()
	refusal := w.refusal
	w.status.set(Retrying, refusal, nil)
	w.mu.Unlock()

	w.functions.Wait()
	if refusal != nil {
		return refusal
	}
	return w.lock.lossError()
}

// follow applies the messages of one stream, and returns why the stream has ended.
func (w *worker) follow(pauses *backoff) *Error {
	c := w.client
	body := object{"name": w.lock.name, "ticket": w.lock.ticket, "after_token": w.lastToken.Load()}
	r := c.newRequest(longPoll, "locks/follow-partitions", body)
	var s *stream
	var changes partitionChanges
	err := c.retry(w.ctx, r, func() (err *Error) {
		if s, err = c.openStream(w.ctx, r); err != nil {
			return err
		}
		changes = partitionChanges{}
		if err = s.receive(&changes); err != nil {
			s.close()
		}
		return err
	})
	if err != nil {
		return err
	}

	defer s.close()
	pauses.reset()
	w.report(&w.streamFailure, nil)
	for ; err == nil; err = s.receive(&changes) {
		w.apply(changes)
		changes = partitionChanges{}
	}
	err.MayHaveHappened = false // The stream changes nothing.
	return err
}

func (w *worker) apply(changes partitionChanges) {
	mustStop := func(token int64) bool { return changes.StopFrom != 0 && token >= changes.StopFrom }
	for len(w.owned) > 0 && mustStop(w.owned[len(w.owned)-1].token) {
		newest := w.owned[len(w.owned)-1]
		w.owned = w.owned[:len(w.owned)-1]
		newest.stop()
	}

	for _, grant := range changes.Granted {
		w.lastToken.Store(grant.Token)
		if mustStop(grant.Token) {
			w.release(grant.Token)
		} else {
			w.start(grant.Number, grant.Token)
		}
	}
}

func (w *worker) start(number int, token int64) {
	running, stop := context.WithCancel(w.ctx)
	w.owned = append(w.owned, ownedPartition{token: token, stop: stop})

	// If one function sees by the clock that the lock is in doubt, all must stop. Otherwise a late renewal would let the
	// worker keep a partition that it no longer runs.
	ctx := clockContext{running, w.stopAll, w.lock.session, InDoubt}
	w.status.setRunning(number, true)
	w.functions.Add(1)
	go func() {
		defer w.functions.Done()
		for ctx.Err() == nil {
			if err := w.function(ctx, number, Token{w.lock.name, token}); err != nil {
				w.client.logFailure(fmt.Sprintf("partition %d of %s", number, w.lock.name), err)
			}
			w.client.sleep(ctx, jitter(maxBackoff))
		}
		w.status.setRunning(number, false)
		w.release(token)
	}()
}

// release gives partitions back in the background. One request is in flight at a time.
func (w *worker) release(tokens ...int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = append(w.stopped, tokens...)
	if !w.releaseIsQueued {
		w.releaseIsQueued = true
		w.releases.add(w.releaseStopped)
	}
}

// releaseStopped repeats one request until it is confirmed or the ticket has ended.
func (w *worker) releaseStopped() {
	c, l := w.client, w.lock
	w.mu.Lock()
	leaving := w.ctx.Err() != nil // No function starts after that, so the token that is read next covers all that run.
	body := object{"name": l.name, "ticket": l.ticket, "session": l.session.lease, "tokens": append([]int64{}, w.stopped...),
		"leaving": leaving, "after_token": w.lastToken.Load()}
	w.stopped, w.releaseIsQueued = nil, false
	w.mu.Unlock()

	var pauses backoff
	for {
		err := c.do(l.ctx, c.newRequest(repeatable, "locks/release-partitions", body), &struct{}{})
		if err != nil && err.Code == CodeNotFound {
			l.lose(err)
		}
		w.report(&w.releaseFailure, err)
		if err == nil || !c.pauseAfter(l.ctx, &pauses, err) {
			return
		}
	}
}

// report stores the result of a request in latest, which is streamFailure or releaseFailure. The recipe is working only
// while neither is set.
func (w *worker) report(latest **Error, err *Error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return
	}

	*latest = err
	switch {
	case w.client.endsRecipe(err, w.status):
		w.refusal = err
		w.stopAll()
	case w.streamFailure != nil:
		w.status.set(Retrying, w.streamFailure, nil)
	case w.releaseFailure != nil:
		w.status.set(Retrying, w.releaseFailure, nil)
	default:
		w.status.set(Working, nil, w.lock)
	}
}
