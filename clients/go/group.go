package quorate

import (
	"context"
	"strings"
	"time"
)

// Group follows the processes that are registered under a prefix. The methods of its Cache use whole keys.
type Group struct{ *Cache }

// Group is like Client.Cache. The Key of each event is the name of a member.
func (c *Client) Group(ctx context.Context, prefix string, onChange func(Event)) (*Group, error) {
	cache, err := c.Cache(ctx, prefix, func(event Event) {
		if onChange != nil {
			event.Key = strings.TrimPrefix(event.Key, prefix)
			onChange(event)
		}
	})
	if err != nil {
		return nil, err
	}
	return &Group{cache}, nil
}

// Join registers a member until its Registration or the client is closed. Members shows it a moment later.
func (g *Group) Join(ctx context.Context, name string, value []byte, ttl time.Duration) (*Registration, error) {
	return g.client.Register(ctx, g.prefix+name, value, ttl)
}

// Members returns the value of each member, by name.
func (g *Group) Members() map[string][]byte {
	items, _ := g.Items()
	members := map[string][]byte{}
	for _, item := range items {
		members[strings.TrimPrefix(item.Key, g.prefix)] = item.Value
	}
	return members
}
