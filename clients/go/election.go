package quorate

import (
	"context"
	"time"
)

// The server reports the end of a grant but not the next grant, so a vacant election is polled.
const vacancyPollInterval = 200 * time.Millisecond

// Leader is the winner of an election.
type Leader struct {
	// Value is what the leader passed to Campaign.
	Value string
	Token Token
}

// Campaign waits until this client leads the election. Other clients can read value, which has at most 256 bytes.
// Release the lock to resign.
func (c *Client) Campaign(ctx context.Context, name, value string, options ...LockOption) (*Lock, error) {
	return c.Lock(ctx, name, append(options[:len(options):len(options)], WithOwner(value))...)
}

// Leader returns the current leader of an election. If there is none, the error matches ErrNotFound.
func (c *Client) Leader(ctx context.Context, name string) (Leader, error) {
	holder, err := c.holder(ctx, name)
	if err != nil {
		return Leader{}, err
	}
	if holder.Ticket == 0 {
		return Leader{}, newError(CodeNotFound, "nobody leads "+name).as(ErrNotFound)
	}
	return Leader{holder.Owner, Token{name, holder.Token}}, nil
}

// NextLeader waits for a leader that was elected after last, or for any leader if last is the zero value. A
// short-lived leader may be skipped.
func (c *Client) NextLeader(ctx context.Context, name string, last Leader) (Leader, error) {
	for {
		holder, err := c.holder(ctx, name)
		switch {
		case err != nil:
		case holder.Ticket != 0 && holder.Token > last.Token.Number:
			return Leader{holder.Owner, Token{name, holder.Token}}, nil
		default:
			err = c.awaitChange(ctx, name, holder)
		}
		if err != nil {
			return Leader{}, err
		}
	}
}

// Lead runs f whenever this process leads the election. The context of f ends when the leadership is in doubt or lost,
// or when Lead must end. After f has returned, Lead logs its error, resigns, and stands again.
//
// Lead blocks until ctx is done or the client is closed, and returns that reason. If the cluster refuses it at its
// start, it returns the refusal. Later refusals are logged and retried.
func (c *Client) Lead(ctx context.Context, name, value string, f func(context.Context, Token) error, options ...LockOption) error {
	status := statusIn(options)
	acquire := c.acquirerFor(name, append(options[:len(options):len(options)], WithOwner(value)), status)
	return c.repeat(ctx, status, func(ctx context.Context) *Error {
		err := hold(ctx, InDoubt, acquire, func(ctx context.Context, l *Lock) *Error {
			status.set(Working, nil, l)
			c.logFailure("the leader of "+name, f(ctx, l.Token()))
			return l.lossError()
		})
		if err == nil {
			c.sleep(ctx, jitter(maxBackoff))
		}
		return err
	})
}

// Observe calls f with the current leader, and then after each change. During a vacancy, elected is false. A short
// term or vacancy may be skipped. Observe blocks and ends like Lead.
func (c *Client) Observe(ctx context.Context, name string, f func(leader Leader, elected bool)) error {
	reported, status := int64(-1), &RecipeStatus{}
	return c.repeat(ctx, status, func(ctx context.Context) *Error {
		holder, err := c.holder(ctx, name)
		if err != nil {
			return err
		}
		status.set(Working, nil, nil)
		if holder.Token != reported {
			reported = holder.Token
			f(Leader{holder.Owner, Token{name, holder.Token}}, holder.Ticket != 0)
		}
		return c.awaitChange(ctx, name, holder)
	})
}

// awaitChange returns when the lock may have another holder.
func (c *Client) awaitChange(ctx context.Context, name string, holder wireTicket) *Error {
	if holder.Ticket == 0 {
		c.sleep(ctx, vacancyPollInterval)
		return nil
	}
	return c.do(ctx, c.newRequest(longPoll, "locks/await-end", object{"name": name, "ticket": holder.Ticket}), &struct{}{})
}

// holder returns the zero value if the lock is free.
func (c *Client) holder(ctx context.Context, name string) (wireTicket, *Error) {
	if name == "" {
		return wireTicket{}, newError(CodeInvalidArgument, "an election needs a name")
	}
	var response struct {
		Locks []struct{ Holders []wireTicket }
	}
	err := c.call(ctx, repeatable, "locks/list", object{"name": name, "tickets": 1}, &response)
	if err != nil || len(response.Locks) == 0 || len(response.Locks[0].Holders) == 0 {
		return wireTicket{}, err
	}
	return response.Locks[0].Holders[0], nil
}
