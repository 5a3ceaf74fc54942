package quorate

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
)

// Cache is a local copy of the keys with a prefix, as they were at one revision. It is safe for concurrent use.
type Cache struct {
	client   *Client
	prefix   string
	onChange func(Event)
	calls    callQueue
	stop     func() error
	current  atomic.Bool
	status   RecipeStatus

	mu       sync.RWMutex // The background goroutine is the only writer, so it reads without the mutex.
	items    map[string]KeyValue
	revision int64
}

// Cache waits until it has listed a prefix, and then follows the changes until Close. After the start, ctx has no
// effect. If onChange is not nil, another goroutine calls it for each initial key and then for each change, in order.
func (c *Client) Cache(ctx context.Context, prefix string, onChange func(Event)) (cache *Cache, err error) {
	cache = &Cache{client: c, prefix: prefix, onChange: onChange, items: map[string]KeyValue{}}
	if cache.stop, err = c.maintain(ctx, &cache.status, cache.follow, func() *Error { return nil }); err != nil {
		return nil, err
	}
	return cache, nil
}

// Get returns a key, and whether it exists.
func (c *Cache) Get(key string) (KeyValue, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	item, found := c.items[key]
	item.Value = copyOf(item.Value)
	return item, found
}

// Items returns all keys, sorted, and the revision at which the store had exactly these.
func (c *Cache) Items() (items []KeyValue, revision int64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, key := range sortedKeys(c.items) {
		items = append(items, KeyValue{key, copyOf(c.items[key].Value), c.items[key].ModRevision})
	}
	return items, c.revision
}

// Revision returns the revision that the cache has reached.
func (c *Cache) Revision() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.revision
}

// Current reports whether the cache is connected and has caught up.
func (c *Cache) Current() bool { return c.current.Load() }

// State returns Working only while Current is true.
func (c *Cache) State() RecipeState { return c.status.stateIf(c.Current()) }

// Close stops the updates. It does not wait for a running call of onChange.
func (c *Cache) Close() error { return c.stop() }

// follow applies changes until its watch is disconnected.
func (c *Cache) follow(ctx context.Context, ready func()) *Error {
	// A lost connection may hide a restore. The keys are read again as they were at the cache's revision, so no change
	// is skipped.
	read, err := c.list(ctx, c.revision)
	if err != nil && err.Code == CodeOutOfRange {
		read, err = c.list(ctx, 0)
	}
	if err != nil {
		return err
	}

	w := c.client.newWatcher(ctx, keyRange(c.prefix, true), c.revision+1)
	defer w.Close()
	w.seen = read
	for err = w.start(); err == nil; err = w.read() {
		c.apply(ctx, w.events, w.nextRevision-1)
		w.events = nil
		c.current.Store(c.revision >= w.createdAt)
		ready()
	}
	c.current.Store(false)
	return err
}

// list applies the differences from the keys at a revision, or from the newest ones. It returns the first header.
func (c *Cache) list(ctx context.Context, revision int64) (first responseHeader, _ *Error) {
	var changes []Event
	pages, exists := c.client.newPager(c.prefix, revision), map[string]bool{}
	for !pages.done {
		page, err := pages.read(ctx)
		if err != nil {
			return first, err
		}
		pages.advance(page)
		if first.Revision == 0 {
			first = page.Header
		}
		for _, item := range page.Kvs {
			exists[item.Key] = true
			if old := c.items[item.Key]; old.ModRevision != item.ModRevision || !bytes.Equal(old.Value, item.Value) {
				changes = append(changes, Event{Key: item.Key, Value: item.Value, Revision: item.ModRevision})
			}
		}
	}
	for _, key := range sortedKeys(c.items) {
		if !exists[key] {
			changes = append(changes, Event{Key: key, Deleted: true, Revision: pages.revision})
		}
	}
	c.apply(ctx, changes, pages.revision)
	return first, nil
}

func (c *Cache) apply(ctx context.Context, changes []Event, revision int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.revision = revision
	for _, change := range changes {
		if change.Deleted {
			delete(c.items, change.Key)
		} else {
			c.items[change.Key] = KeyValue{change.Key, copyOf(change.Value), change.Revision}
		}
	}
	if c.onChange != nil && len(changes) > 0 {
		c.calls.add(func() {
			for i := 0; i < len(changes) && ctx.Err() == nil; i++ {
				c.onChange(changes[i])
			}
		})
	}
}
