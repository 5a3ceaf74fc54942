package quorate

// This file has the retry loops that the recipes share.

import (
	"context"
	"errors"
	"sort"
	"sync"
	"time"
)

// RecipeState is the state of a recipe. A readiness probe should pass only in the state Working.
type RecipeState int

const (
	// Starting means that the recipe has not worked yet.
	Starting RecipeState = iota
	// Working includes waiting for the leadership, or for the next period.
	Working
	// Retrying means that the recipe has failed, and keeps trying.
	Retrying
	// Ended means that the recipe was closed or refused.
	Ended
)

func (s RecipeState) String() string {
	return [...]string{"starting", "working", "retrying", "ended"}[s]
}

// RecipeStatus receives the state of Lead, Share or OncePer, through WithStatus. It is safe for concurrent use.
type RecipeStatus struct {
	mu      sync.Mutex
	state   RecipeState
	failure *Error
	lock    *Lock        // The last one that the recipe was granted.
	running map[int]bool // The partitions of Share.
}

// State returns the recipe's state.
func (s *RecipeStatus) State() RecipeState {
	s.mu.Lock()
	state, lock := s.state, s.lock
	s.mu.Unlock()
	if state == Working && lock != nil && (lock.State() == InDoubt || lock.State() == Lost) {
		return Retrying
	}
	return state
}

// Err returns the failure that the recipe is retrying, or that has ended it.
func (s *RecipeStatus) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure.orNil()
}

// Partitions returns the partitions that Share runs now, sorted. A partition counts until its function has stopped as
// asked, and so also during the pause before a function is started again.
func (s *RecipeStatus) Partitions() []int {
	s.mu.Lock()
	partitions := make([]int, 0, len(s.running))
	for partition := range s.running {
		partitions = append(partitions, partition)
	}
	s.mu.Unlock()

	sort.Ints(partitions)
	return partitions
}

func (s *RecipeStatus) setRunning(partition int, running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		s.running = map[int]bool{}
	}
	if running {
		s.running[partition] = true
	} else {
		delete(s.running, partition)
	}
}

func (s *RecipeStatus) set(state RecipeState, failure *Error, lock *Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state == Retrying && s.state == Starting {
		state = Starting
	}
	s.state, s.failure, s.lock = state, failure, lock
}

// stateIf returns Retrying in place of Working unless the condition holds.
func (s *RecipeStatus) stateIf(works bool) RecipeState {
	if state := s.State(); state != Working || works {
		return state
	}
	return Retrying
}

func statusIn(options []LockOption) *RecipeStatus {
	if status := newLockOptions("", options).status; status != nil {
		return status
	}
	return &RecipeStatus{}
}

// acquirerFor returns how a recipe waits for its lock. A waiter hears nothing, so an attempt without a wait first shows
// whether the cluster accepts it.
func (c *Client) acquirerFor(name string, options []LockOption, status *RecipeStatus) acquirer {
	return func(ctx context.Context, signal func(LockState)) (*Lock, *Error) {
		o := newLockOptions(name, append(options[:len(options):len(options)], WithWait(0)))
		o.signal = signal
		l, err := c.lock(ctx, name, o)
		if err == nil || err.kind != ErrLockBusy {
			return l, err
		}

		status.set(Working, nil, nil)
		o = newLockOptions(name, options)
		o.signal = signal
		return c.lock(ctx, name, o)
	}
}

// repeat calls step until ctx is done or the client closes. A refusal ends it only until step has reported Working.
func (c *Client) repeat(ctx context.Context, status *RecipeStatus, step func(context.Context) *Error) error {
	ctx, leave := c.enter(ctx)
	defer leave()
	status.set(Starting, nil, nil)

	var pauses backoff
	for ctx.Err() == nil {
		start := time.Now()
		err := step(ctx)
		if c.endsRecipe(err, status) {
			status.set(Ended, err, nil)
			return err
		}
		if err == nil || time.Since(start) > maxBackoff {
			pauses.reset()
		}
		if err != nil {
			status.set(Retrying, err, nil)
			c.pauseAfter(ctx, &pauses, err)
		}
	}
	status.set(Ended, nil, nil)
	return c.interruption(ctx)
}

// endsRecipe reports whether err is a refusal that a blocking recipe must return.
func (c *Client) endsRecipe(err *Error, status *RecipeStatus) bool {
	return err != nil && err.permanent() && (status.State() == Starting || c.endsOnRefusal)
}

// maintain repeats step in the background until the returned function or Close stops it, and then calls cleanUp. It
// returns when step first calls ready. Only until then do ctx and refusals end the work.
func (c *Client) maintain(ctx context.Context, status *RecipeStatus, step func(ctx context.Context, ready func()) *Error,
	cleanUp func() *Error) (func() error, error) {
	running, leave := c.enter(context.Background())
	running, cancel := context.WithCancel(running)
	started, start := context.WithCancel(context.Background())
	ready := func() {
		status.set(Working, nil, nil)
		start()
	}

	refused := make(chan *Error, 1)
	work := startTask(func() (struct{}, *Error) {
		defer leave()
		defer status.set(Ended, nil, nil)
		var pauses backoff
		for running.Err() == nil {
			start := time.Now()
			err := step(running, ready)
			if err != nil && err.permanent() && started.Err() == nil {
				refused <- err
				break
			}
			if time.Since(start) > maxBackoff {
				pauses.reset()
			}
			status.set(Retrying, err, nil)
			c.pauseAfter(running, &pauses, err)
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

// pauseAfter is like sleep, for the next of the pauses. It logs err, unless the last pause had the same reason.
func (c *Client) pauseAfter(ctx context.Context, pauses *backoff, err *Error) bool {
	if err != nil && ctx.Err() == nil && (pauses.pause == 0 || pauses.reason != err.Message) {
		pauses.reason = err.Message
		c.logFailure("a recipe will try again", err)
	}
	return c.sleep(ctx, pauses.next())
}

// logFailure reports an error that no caller can receive.
func (c *Client) logFailure(subject string, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		c.logf("quorate: %s: %v", subject, err)
	}
}
