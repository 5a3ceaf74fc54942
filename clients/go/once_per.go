package quorate

import (
	"context"
	"fmt"
	"time"
)

const (
	claimFormat              = "%d %d" // The period's start in milliseconds since 1970, and the token's number.
	lastRunSuffix            = ".last-run"
	maxClaimAhead            = time.Minute // The members' clocks differ by less.
	periodPollInterval       = time.Minute // A clock may be set during a wait.
	interruptionPollInterval = 5 * time.Second
)

// OncePer runs job at most once in each period, among all processes that use the name. Periods count from 1970 by the
// cluster's clock, and last at least a second. A run that fails or dies is not repeated, and missed periods are skipped.
// The job runs under the lock name. The key name records the last period, and name + ".last-run" how its run has ended.
// The job's context ends if the lock is lost, and its error is logged. OncePer blocks and ends like Lead.
func (c *Client) OncePer(ctx context.Context, name string, period time.Duration,
	job func(ctx context.Context, token Token, start time.Time) error, options ...LockOption) error {
	if period < time.Second {
		return newError(CodeInvalidArgument, "a period lasts at least a second")
	}
	o, status := newLockOptions(name, options), statusIn(options)
	j := periodicJob{c, name, period.Milliseconds(), o.offset.Milliseconds(), o.repeatsInterrupted}
	poll := periodPollInterval
	if j.repeatsInterrupted {
		poll = interruptionPollInterval
	}

	run := func(ctx context.Context, l *Lock) *Error {
		start, claimed, err := j.claim(ctx, l.Token())
		if !claimed {
			return err
		}
		status.set(Working, nil, l)
		failure := ctx.Err()
		if failure == nil {
			failure = job(ctx, l.Token(), time.UnixMilli(start))
			c.logFailure("the job "+name, failure)
		}

		end := "succeeded"
		if ctx.Err() != nil {
			end = "interrupted"
		} else if failure != nil {
			end = "failed"
		}
		j.recordEnd(l, start, end)
		return nil
	}
	return c.repeat(ctx, status, func(ctx context.Context) *Error {
		current, err := j.readPeriod(ctx)
		if err != nil {
			return err
		}
		if current.due {
			return hold(ctx, Lost, c.acquirerFor(name, options, status), run)
		}
		status.set(Working, nil, nil)
		c.sleep(ctx, shorter(current.left, poll))
		return nil
	})
}

// periodicJob reads and writes the two keys of a job. Its times are in milliseconds.
type periodicJob struct {
	client             *Client
	name               string
	period, offset     int64
	repeatsInterrupted bool
}

type period struct {
	start int64
	left  time.Duration
	due   bool

	// The last claim. These are zero if there is none.
	claimedStart, claimedBy, claimRevision int64
}

func (j periodicJob) readPeriod(ctx context.Context) (period, *Error) {
	var claim, lastRun rangeResponse
	var clock struct {
		Now int64 `json:"now_ms,string"`
	}
	if err := j.client.call(ctx, repeatable, "kv/range", keyRange(j.name, false), &claim); err != nil {
		return period{}, err
	}
	if err := j.client.call(ctx, repeatable, "locks/check", object{"name": j.name, "token": 1}, &clock); err != nil {
		return period{}, err
	}

	elapsed := ((clock.Now-j.offset)%j.period + j.period) % j.period
	p := period{start: clock.Now - elapsed, left: time.Duration(j.period-elapsed) * time.Millisecond, due: true}
	if len(claim.Kvs) == 0 {
		return p, nil
	}

	text := string(claim.Kvs[0].Value)
	_, err := fmt.Sscanf(text, claimFormat, &p.claimedStart, &p.claimedBy)
	if err != nil || text != fmt.Sprintf(claimFormat, p.claimedStart, p.claimedBy) {
		return p, newError(CodeInvalidArgument, fmt.Sprintf("the key %q does not record a period", j.name))
	}
	if p.claimedStart > clock.Now+maxClaimAhead.Milliseconds() {
		message := fmt.Sprintf("a process with a wrong clock has claimed a future period: delete the key %q", j.name)
		return p, newError(CodeFailedPrecondition, message)
	}

	p.due, p.claimRevision = p.claimedStart < p.start, claim.Kvs[0].ModRevision
	if p.claimedStart != p.start || !j.repeatsInterrupted {
		return p, nil
	}
	failure := j.client.call(ctx, repeatable, "kv/range", keyRange(j.name+lastRunSuffix, false), &lastRun)
	p.due = len(lastRun.Kvs) > 0 && string(lastRun.Kvs[0].Value) == text+" interrupted"
	return p, failure
}

// claim returns the start of the period, and whether token has claimed it.
func (j periodicJob) claim(ctx context.Context, token Token) (int64, bool, *Error) {
	var pauses backoff
	for ; j.client.interruption(ctx) == nil; j.client.sleep(ctx, pauses.next()) {
		p, err := j.readPeriod(ctx)
		if err != nil && err.unanswered() {
			continue
		}
		if err == nil && p.claimedBy == token.Number { // The response to an earlier attempt was lost.
			return p.claimedStart, true, nil
		}
		if err != nil || !p.due {
			return 0, false, err
		}

		claim := fmt.Appendf(nil, claimFormat, p.start, token.Number)
		swapped, err := j.client.compareAndSwap(ctx, j.name, p.claimRevision, claim, token)
		if swapped || err != nil && !err.MayHaveHappened {
			return p.start, swapped, err
		}
	}
	return 0, false, j.client.interruption(ctx)
}

func (j periodicJob) recordEnd(l *Lock, start int64, end string) {
	// A run that has lost its lock has no valid token. The comparison keeps it from replacing a later run's record.
	claim := fmt.Sprintf(claimFormat, start, l.Token().Number)
	body := object{
		"compare": []object{{"key": []byte(j.name), "target": "VALUE", "value": []byte(claim)}},
		"success": writeSet{j.name + lastRunSuffix: []byte(claim + " " + end)}.operations(),
	}
	var fences []Token
	if l.State() != Lost {
		fences = append(fences, l.Token())
	}

	// Without the option, a job needs permission only for its claim.
	err := j.client.call(context.Background(), deduplicated, "kv/txn", body, &struct{}{}, fences...)
	if err != nil && (err.Code != CodePermissionDenied || j.repeatsInterrupted) {
		j.client.logFailure("the end of the job "+j.name+" was not recorded", err)
	}
}
