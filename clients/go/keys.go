package quorate

import (
	"context"
	"sort"
	"strconv"
	"strings"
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
	return response.items()[0], nil
}

// GetPrefix returns the keys with a prefix, sorted, and the revision that was read. A watch from the next revision
// misses no change.
func (c *Client) GetPrefix(ctx context.Context, prefix string) (items []KeyValue, revision int64, err error) {
	var response rangeResponse
	if err := c.call(ctx, repeatable, "kv/range", keyRange(prefix, true), &response); err != nil {
		return nil, 0, err
	}
	return response.items(), response.Header.Revision, nil
}

// Put writes a key, and returns its new mod revision. If one of the fences is stale, the error matches ErrFenced.
func (c *Client) Put(ctx context.Context, key string, value []byte, fences ...Token) (revision int64, err error) {
	var response struct{ Header responseHeader }
	failure := c.call(ctx, write, "kv/put", object{"key": []byte(key), "value": value}, &response, fences...)
	return response.Header.Revision, failure.orNil()
}

// Delete deletes a key, and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string, fences ...Token) (existed bool, err error) {
	var response struct {
		Deleted int64 `json:",string"`
	}
	failure := c.call(ctx, write, "kv/deleterange", keyRange(key, false), &response, fences...)
	return response.Deleted > 0, failure.orNil()
}

// CompareAndSwap writes a key only if it has the given mod revision, and reports whether it did. A modRevision of zero
// means that the key must not exist.
func (c *Client) CompareAndSwap(ctx context.Context, key string, modRevision int64, value []byte, fences ...Token) (swapped bool, err error) {
	swapped, failure := c.compareAndSwap(ctx, key, modRevision, value, fences...)
	return swapped, failure.orNil()
}

func (c *Client) compareAndSwap(ctx context.Context, key string, modRevision int64, value []byte, fences ...Token) (bool, *Error) {
	var response struct{ Succeeded bool }
	body := object{"compare": []object{hasRevision(key, modRevision)}, "success": writeSet{key: copyOf(value)}.operations()}
	failure := c.call(ctx, write, "kv/txn", body, &response, fences...)
	return response.Succeeded, failure
}

type responseHeader struct {
	ClusterID string `json:"cluster_id"`
	Revision  int64  `json:",string"`
}

type wireKeyValue struct {
	Key, Value  []byte
	ModRevision int64 `json:"mod_revision,string"`
	Lease       int64 `json:",string"`
}

type rangeResponse struct {
	Header responseHeader
	Kvs    []wireKeyValue
	More   bool
}

func (r rangeResponse) items() []KeyValue {
	items := make([]KeyValue, len(r.Kvs))
	for i, item := range r.Kvs {
		items[i] = KeyValue{string(item.Key), item.Value, item.ModRevision}
	}
	return items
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
