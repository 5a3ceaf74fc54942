package quorate

// Transact uses optimistic concurrency control. Each read carries the condition that everything read earlier is
// unchanged. All reads are therefore valid at the time of the last one, and a transaction that writes nothing needs
// no commit.

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"strings"
	"time"
)

const (
	defaultTransactionLimit = 30 * time.Second
	firstPauseFactor        = 16 // The first pause after a conflict, in multiples of an attempt's duration.
	maxConflictPause        = time.Second
)

// Draft is one attempt of Transact. Reads go to the cluster and see the draft's own writes, which are buffered. It is
// not safe for concurrent use.
type Draft struct {
	client  *Client
	ctx     context.Context
	spaces  map[string]*spaceDraft
	failure *Error // Prevents the commit, even if the function has ignored it.
}

type spaceDraft struct {
	id           uint64           // Detects that the name was given to another space.
	keysRead     map[string]int64 // The mod revision of each key.
	prefixesRead map[string]int64 // The space's revision at each read.
	writes       writeSet
	fences       []Token
}

// Transact runs f, and commits its writes in all spaces atomically. If a key that f read has changed, f runs again, so
// it should have no other effects. If f returns an error, nothing is written, and Transact returns that error.
//
// If ctx has no deadline, the limit is 30 seconds. If conflicts use it up, the error matches ErrAborted.
func (c *Client) Transact(ctx context.Context, f func(*Draft) error) error {
	ctx, cancel := withDefaultTimeout(ctx, defaultTransactionLimit)
	defer cancel()
	deadline, _ := ctx.Deadline()
	var pause time.Duration
	for {
		start := time.Now()
		d := &Draft{client: c, ctx: ctx, spaces: map[string]*spaceDraft{}}
		if err := f(d); d.failure == nil && err != nil {
			return err
		}
		d.commit()
		if d.failure == nil || d.failure.kind != ErrAborted {
			return d.failure.orNil()
		}
		// An attempt's duration estimates how long a competing transaction takes.
		elapsed, remaining := time.Since(start), time.Until(deadline)
		if remaining < 2*elapsed {
			return d.failure
		}
		pause = shorter(longer(firstPauseFactor*elapsed, shorter(4*pause, maxConflictPause)), remaining/4)
		c.sleep(ctx, time.Duration(randomNumber()%uint64(pause+1)))
	}
}

// Get returns a key's value. If the key does not exist, the error matches ErrNotFound. Return any other error from
// the function that Transact runs.
func (d *Draft) Get(space, key string) ([]byte, error) {
	s := d.space(space)
	if value, written := s.writes[key]; written {
		if value == nil {
			return nil, keyNotFound(key)
		}
		return copyOf(value), nil
	}
	items, _, err := d.read(space, keyRange(key, false))
	if err != nil {
		return nil, err
	}
	if len(items) == 0 {
		s.keysRead[key] = 0
		return nil, keyNotFound(key)
	}
	s.keysRead[key] = items[0].ModRevision
	return items[0].Value, nil
}

// GetPrefix returns the keys with a prefix, and their values.
func (d *Draft) GetPrefix(space, prefix string) (map[string][]byte, error) {
	items, revision, err := d.read(space, keyRange(prefix, true))
	if err != nil {
		return nil, err
	}
	s, values := d.space(space), map[string][]byte{}
	s.prefixesRead[prefix] = revision
	for _, item := range items {
		values[item.Key] = item.Value
	}
	for key, value := range s.writes {
		if value == nil {
			delete(values, key)
		} else if strings.HasPrefix(key, prefix) {
			values[key] = copyOf(value)
		}
	}
	return values, nil
}

// Put writes a key at the commit.
func (d *Draft) Put(space, key string, value []byte) { d.space(space).writes[key] = copyOf(value) }

// Delete deletes a key at the commit.
func (d *Draft) Delete(space, key string) { d.space(space).writes[key] = nil }

// Fence makes the commit fail with ErrFenced unless token still holds its lock in space. A draft without writes does
// not check the token.
func (d *Draft) Fence(space string, token Token) {
	s := d.space(space)
	s.fences = append(s.fences, token)
}

func (d *Draft) space(name string) *spaceDraft {
	if d.spaces[name] == nil {
		d.spaces[name] = &spaceDraft{keysRead: map[string]int64{}, prefixesRead: map[string]int64{}, writes: writeSet{}}
	}
	return d.spaces[name]
}

func (s *spaceDraft) conditions(name string) object {
	compares, unchanged := []object{}, []object{}
	for key, revision := range s.keysRead {
		compares = append(compares, hasRevision(key, revision))
	}
	for prefix, revision := range s.prefixesRead {
		keys := keyRange(prefix, true)
		keys["since"] = revision
		unchanged = append(unchanged, keys)
	}
	return object{"space": name, "space_id": s.id, "compare": compares, "unchanged": unchanged}
}

func (d *Draft) read(space string, keys object) ([]KeyValue, int64, *Error) {
	parts := []object{d.space(space).conditions(space)}
	parts[0]["success"] = []object{{"request_range": keys}}
	for name, s := range d.spaces {
		if name != space && len(s.keysRead)+len(s.prefixesRead) > 0 {
			parts = append(parts, s.conditions(name))
		}
	}
	responses := d.run(repeatable, "", parts)
	if d.failure == nil && (len(responses) == 0 || responses[0].ResponsesLost || responses[0].Range == nil) {
		d.failure = newError(CodeResourceExhausted, "that is too much to read in one request")
	}
	if d.failure != nil {
		return nil, 0, d.failure
	}
	d.space(space).id = responses[0].SpaceID
	return responses[0].Range.Kvs, responses[0].Revision, nil
}

func (d *Draft) commit() {
	parts, writes := []object{}, 0
	for name, s := range d.spaces {
		part := s.conditions(name)
		part["fence"], part["success"] = fenceText(s.fences), s.writes.operations()
		parts, writes = append(parts, part), writes+len(s.writes)
	}
	if writes > 0 {
		d.run(deduplicated, newTransactionID(), parts)
	}
}

// run sends a request unless the draft has failed, and records a failure or a conflict in the draft.
func (d *Draft) run(e effect, id string, parts []object) []partResponse {
	if d.failure != nil {
		return nil
	}
	var response runResponse
	r := d.client.newRequest(e, "dtx/run", object{"id": id, "parts": parts})
	d.failure = d.client.retry(d.ctx, r, func() (err *Error) {
		for _, part := range parts {
			if part["token"], err = d.client.authToken(d.ctx, r, part["space"].(string)); err != nil {
				return err
			}
		}
		return d.client.send(d.ctx, nil, r, &response)
	})
	if d.failure == nil && !response.Succeeded {
		d.failure = newError(CodeAborted, "other clients changed the keys that the transaction read").as(ErrAborted)
	}
	return response.Parts
}

func newTransactionID() string {
	return fmt.Sprintf("%d-%016x", time.Now().UnixMilli(), randomNumber())
}

// randomNumber avoids math/rand, which yields the same numbers in every process before Go 1.20.
func randomNumber() uint64 {
	var number uint64
	if err := binary.Read(rand.Reader, binary.BigEndian, &number); err != nil {
		panic("quorate: cannot read random bytes: " + err.Error())
	}
	return number
}
