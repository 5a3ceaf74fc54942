package quorate

import (
	"context"
	"fmt"
	"time"
)

const claimFormat = "%d %d" // The period's start in milliseconds since 1970, and the token's number.

// OncePer runs job at most once in each period, among all processes that use the name. Periods count from 1970 by the
// local clock, and last at least a second. A run that fails or dies is not repeated, and missed periods are skipped.
// The job runs under the lock name, and the key name records the last period. The job's context ends if the lock is
// lost, and its error is logged. OncePer blocks and ends like Lead.
func (c *Client) OncePer(ctx context.Context, name string, period time.Duration,
	job func(ctx context.Context, token Token, start time.Time) error, options ...LockOption) error {
	if period < time.Second {
		return newError(CodeInvalidArgument, "a period lasts at least a second")
	}
	currentStart := func() int64 { return time.Now().UnixMilli() / period.Milliseconds() * period.Milliseconds() }
	mutex := c.NewMutex(name, options...)
	return c.repeat(ctx, func(ctx context.Context) *Error {
		last, err := c.readClaim(ctx, name)
		if err != nil {
			return err
		}
		if start := currentStart(); last.start >= start {
			for currentStart() == start && ctx.Err() == nil { // The wall clock may jump, so it is read each second.
				c.sleep(ctx, shorter(time.Second, time.Until(time.UnixMilli(start).Add(period))))
			}
			return nil
		}
		return mutex.hold(ctx, Lost, func(ctx context.Context, l *Lock) *Error {
			start := currentStart()
			claimed, err := c.claimPeriod(ctx, l.Token(), start)
			if claimed && l.State() != Lost {
				logFailure("the job "+name, job(ctx, l.Token(), time.UnixMilli(start)))
			}
			return err
		})
	})
}

type claim struct{ start, token, modRevision int64 }

// readClaim returns a negative start if no period was ever claimed.
func (c *Client) readClaim(ctx context.Context, key string) (claim, *Error) {
	var response rangeResponse
	if err := c.do(ctx, c.newRequest(repeatable, "kv/range", keyRange(key, false)), &response); err != nil || len(response.Kvs) == 0 {
		return claim{start: -1}, err
	}
	text, found := string(response.Kvs[0].Value), claim{modRevision: response.Kvs[0].ModRevision}
	_, err := fmt.Sscanf(text, claimFormat, &found.start, &found.token)
	if err != nil || text != fmt.Sprintf(claimFormat, found.start, found.token) {
		return claim{}, newError(CodeInvalidArgument, fmt.Sprintf("the key %q does not record a period", key))
	}
	return found, nil
}

// claimPeriod reports whether token has claimed the period. After an unknown outcome, the token in the key decides.
func (c *Client) claimPeriod(ctx context.Context, token Token, start int64) (bool, *Error) {
	var pauses backoff
	for {
		last, err := c.readClaim(ctx, token.Lock)
		if err != nil || last.start >= start {
			return last.start == start && last.token == token.Number, err
		}
		swapped, err := c.compareAndSwap(ctx, token.Lock, last.modRevision, fmt.Appendf(nil, claimFormat, start, token.Number), token)
		if swapped || err != nil && !err.MayHaveHappened {
			return swapped, err
		}
		c.sleep(ctx, pauses.next())
	}
}
