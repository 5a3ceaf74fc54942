package quorate

import "context"

// Mutex is a reusable lock, which any number of goroutines may share. Each acquisition has its own Lock, so a holder
// that has lost the mutex cannot release it for its successor. It is not reentrant.
type Mutex struct {
	client  *Client
	name    string
	options []LockOption
}

// NewMutex returns a mutex without sending a request.
func (c *Client) NewMutex(name string, options ...LockOption) *Mutex {
	return &Mutex{c, name, append([]LockOption{}, options...)}
}

// Lock is like Client.Lock. Unless WithWait limits the wait, it joins the queue again after a transient failure.
func (m *Mutex) Lock(ctx context.Context) (*Lock, error) {
	l, err := m.lock(ctx, nil)
	return l, err.orNil()
}

// Do runs f while it holds the mutex, and returns the result of f. The context of f ends with ctx, a loss of the lock,
// or Client.Close. If the lock was lost, the error matches ErrLockLost, and also wraps the error of f.
func (m *Mutex) Do(ctx context.Context, f func(context.Context, Token) error) (result error) {
	ctx, leave := m.client.enter(ctx)
	defer leave()
	err := hold(ctx, Lost, m.lock, func(ctx context.Context, l *Lock) *Error {
		result = f(ctx, l.Token())
		if loss := l.lossError(); loss != nil {
			if result != nil {
				loss.Message += "; the function has failed: " + result.Error()
			}
			loss.cause, result = result, loss
		}
		return nil
	})
	if err != nil {
		return err
	}
	return result
}

func (m *Mutex) lock(ctx context.Context, signal func(LockState)) (*Lock, *Error) {
	var pauses backoff
	for {
		o := newLockOptions(m.name, m.options)
		o.signal = signal
		l, err := m.client.lock(ctx, m.name, o)
		if err == nil || err.permanent() || err.kind != nil || o.wait != nil || m.client.closing.Err() != nil {
			return l, err
		}
		if !m.client.pauseAfter(ctx, &pauses, err) {
			return nil, m.client.interruption(ctx)
		}
	}
}

// acquirer waits for a lock. It makes signal the lock's listener.
type acquirer func(ctx context.Context, signal func(LockState)) (*Lock, *Error)

// hold runs f under a lock, and cancels its context when the lock reaches the state stopAt or a later one.
func hold(outer context.Context, stopAt LockState, acquire acquirer, f func(context.Context, *Lock) *Error) *Error {
	ctx, cancel := context.WithCancel(outer)
	defer cancel()
	l, err := acquire(ctx, func(state LockState) {
		if state >= stopAt {
			cancel()
		}
	})
	if err != nil {
		return err
	}
	defer l.ReleaseContext(outer) // If that context is done, the release continues, and Close waits for it.
	return f(clockContext{ctx, cancel, l.session, stopAt}, l)
}
