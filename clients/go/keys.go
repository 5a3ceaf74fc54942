package quorate

import (
	"context"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Token is a fencing token, which identifies one grant of a lock. Each grant has a higher Number than all earlier ones.
type Token struct {
	Lock   string
	Number int64
}

// String returns the value of the quorate-fence header or metadata, with which any etcd client can present the token.
func (t Token) String() string { return percentEncode(t.Lock) + "=" + strconv.FormatInt(t.Number, 10) }

// KeyValue is a key with its value.
type KeyValue struct {
	Key   string
	Value []byte
	// ModRevision is the revision of the key's last write.
	ModRevision int64
}

// Get returns a key. If the key does not exist, the error matches ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) (KeyValue, error) {
	var response rangeResponse
	if err := c.call(ctx, repeatable, "kv/range", keyRange(key, false), &response); err != nil {
		return KeyValue{}, err
	}
	if len(response.Kvs) == 0 {
		return KeyValue{}, keyNotFound(key)
	}
	return response.Kvs[0], nil
}

// GetPrefix returns the keys with a prefix, sorted, and the revision that was read. A watch from the next revision
// misses no change. For more keys than should be in memory at once, use Scan.
func (c *Client) GetPrefix(ctx context.Context, prefix string) (items []KeyValue, revision int64, err error) {
	var response rangeResponse
	if err := c.call(ctx, repeatable, "kv/range", keyRange(prefix, true), &response); err != nil {
		return nil, 0, err
	}
	return response.Kvs, response.Header.Revision, nil
}

// Put writes a key, and returns its new mod revision. If one of the fences is stale, the error matches ErrFenced.
func (c *Client) Put(ctx context.Context, key string, value []byte, fences ...Token) (revision int64, err error) {
	var response writeResponse
	failure := c.call(ctx, write, "kv/put", object{"key": []byte(key), "value": value}, &response, fences...)
	return response.Header.Revision, failure.orNil()
}

// PutWithTTL is like Put, for a key that the cluster deletes after ttl, which is rounded up to whole seconds. The key is
// never renewed. A later Put or PutWithTTL of the key replaces the TTL.
func (c *Client) PutWithTTL(ctx context.Context, key string, value []byte, ttl time.Duration, fences ...Token) (revision int64, err error) {
	if ttl <= 0 {
		return 0, newError(CodeInvalidArgument, "the TTL of a key must be positive")
	}
	ctx, cancel := withDefaultTimeout(ctx, c.timeout)
	defer cancel()
	lease, _, failure := c.grantLease(ctx, ttl)
	if failure != nil {
		return 0, failure
	}

	var response writeResponse
	failure = c.call(ctx, write, "kv/put", object{"key": []byte(key), "value": value, "lease": lease}, &response, fences...)
	if failure != nil && !failure.MayHaveHappened && !failure.unanswered() {
		_ = c.revokeLease(ctx, lease) // If this fails too, the unused lease ends with its TTL.
	}
	return response.Header.Revision, failure.orNil()
}

// Increment atomically adds to the decimal integer that a key holds, and returns the sum. A missing key counts as zero.
// If the value is no such integer, or the sum overflows, the error has CodeFailedPrecondition. A restore of the cluster
// lowers the value, so it is not a unique id.
func (c *Client) Increment(ctx context.Context, key string, by int64, fences ...Token) (int64, error) {
	var response writeResponse
	failure := c.call(ctx, write, "kv/increment", object{"key": []byte(key), "by": by}, &response, fences...)
	return response.Value, failure.orNil()
}

// Delete deletes a key, and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string, fences ...Token) (existed bool, err error) {
	var response writeResponse
	failure := c.call(ctx, write, "kv/deleterange", keyRange(key, false), &response, fences...)
	return response.Deleted > 0, failure.orNil()
}

// DeletePrefix atomically deletes all keys with a prefix, and returns their number. It refuses an empty prefix.
func (c *Client) DeletePrefix(ctx context.Context, prefix string, fences ...Token) (deleted int64, err error) {
	if prefix == "" {
		return 0, newError(CodeInvalidArgument, "an empty prefix would delete all keys")
	}
	var response writeResponse
	failure := c.call(ctx, write, "kv/deleterange", keyRange(prefix, true), &response, fences...)
	return response.Deleted, failure.orNil()
}

// CompareAndSwap writes a key only if it has the given mod revision, and reports whether it did. A modRevision of zero
// means that the key must not exist.
func (c *Client) CompareAndSwap(ctx context.Context, key string, modRevision int64, value []byte, fences ...Token) (swapped bool, err error) {
	swapped, failure := c.compareAndSwap(ctx, key, modRevision, value, fences...)
	return swapped, failure.orNil()
}

func (c *Client) compareAndSwap(ctx context.Context, key string, modRevision int64, value []byte, fences ...Token) (bool, *Error) {
	var response writeResponse
	body := object{"compare": []object{hasRevision(key, modRevision)}, "success": writeSet{key: copyOf(value)}.operations()}
	failure := c.call(ctx, write, "kv/txn", body, &response, fences...)
	return response.Succeeded, failure
}

// writeSet holds buffered writes. A nil value deletes its key.
type writeSet map[string][]byte

func (w writeSet) operations() []object {
	operations := []object{}
	for _, key := range sortedKeys(w) {
		if value := w[key]; value == nil {
			operations = append(operations, object{"request_delete_range": keyRange(key, false)})
		} else {
			operations = append(operations, object{"request_put": object{"key": []byte(key), "value": value}})
		}
	}
	return operations
}

// copyOf never returns nil.
func copyOf(value []byte) []byte { return append([]byte{}, value...) }

func keyRange(key string, prefix bool) object {
	if !prefix {
		return object{"key": []byte(key)}
	}
	end := []byte(key)
	for len(end) > 0 && end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	if len(end) == 0 {
		end = []byte{0} // No upper bound.
	} else {
		end[len(end)-1]++
	}
	if key == "" {
		key = "\x00"
	}
	return object{"key": []byte(key), "range_end": end}
}

func hasRevision(key string, modRevision int64) object {
	return object{"key": []byte(key), "target": "MOD", "mod_revision": modRevision}
}

func keyNotFound(key string) *Error {
	return newError(CodeNotFound, "there is no key "+strconv.Quote(key)).as(ErrNotFound)
}

func fenceText(fences []Token) string {
	texts := make([]string, len(fences))
	for i, fence := range fences {
		texts[i] = fence.String()
	}
	return strings.Join(texts, ",")
}

func sortedKeys[V any](values map[string]V) []string {
	keys := make([]string, 0, len(values))
	for key := range values {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}
