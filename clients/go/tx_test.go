package quorate_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"quorate.example/quorate"
	"quorate.example/quorate/quoratetest"
)

// emptyDatabase takes part in a transaction without any rows.
type emptyDatabase struct{}

func (emptyDatabase) Start(context.Context, quorate.Branch) error { return nil }
func (emptyDatabase) Prepare(context.Context) error               { return nil }
func (emptyDatabase) Commit(context.Context) error                { return nil }
func (emptyDatabase) Rollback(context.Context) error              { return nil }
func (emptyDatabase) Abandon()                                    {}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestAnAbortIsAConflictOnlyIfARetryCanSucceed(t *testing.T) {
	client := quoratetest.Start(t).Client
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	cases := []struct {
		name                      string
		changesKey, releasesToken bool
		aborted, conflict         bool
	}{
		{name: "nothing changes"},
		{name: "the key changes", changesKey: true, aborted: true, conflict: true},
		{name: "the token is stale", releasesToken: true, aborted: true},
		{name: "both", changesKey: true, releasesToken: true, aborted: true},
	}
	for _, c := range cases {
		key := c.name
		must(client.Put(ctx, key, []byte("old")))
		lock := must(client.Lock(ctx, key, quorate.WithTTL(time.Hour)))
		tx := must(client.Begin(ctx, map[string]quorate.Database{"empty": emptyDatabase{}}, &quorate.TxOptions{RecoversItself: true}))
		tx.Fence(lock.Token())
		must(tx.Get(ctx, key))

		if c.changesKey {
			must(client.Put(ctx, key, []byte("new")))
		}
		if c.releasesToken {
			must(0, lock.Release())
		}
		if again := must(tx.Get(ctx, key)); string(again) != "old" {
			t.Errorf("%s: the second Get returned %q", c.name, again)
		}
		tx.Delete(key)
		if _, err := tx.Get(ctx, key); !errors.Is(err, quorate.ErrNotFound) {
			t.Errorf("%s: Get of a deleted key returned %v", c.name, err)
		}

		err := tx.Commit(ctx)
		if (err != nil) != c.aborted || errors.Is(err, quorate.ErrAborted) != c.aborted || errors.Is(err, quorate.ErrConflict) != c.conflict {
			t.Errorf("%s: Commit returned %v", c.name, err)
		}
	}
}
