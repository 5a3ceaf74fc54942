package main

// This file has the commands for the recipes and the connection layer.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sort"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"quorate.example/quorate"
)

var (
	closing      atomic.Bool
	group        *quorate.Group
	cache        *quorate.Cache
	registration *quorate.Registration
	recipeState  func() quorate.RecipeState
)

func seconds(text string) time.Duration      { return time.Duration(number(text)) * time.Second }
func millis(text string) time.Duration       { return time.Duration(number(text)) * time.Millisecond }
func withTTL(text string) quorate.LockOption { return quorate.WithTTL(seconds(text)) }

func withStatus() quorate.LockOption {
	status := &quorate.RecipeStatus{}
	recipeState = status.State
	return quorate.WithStatus(status)
}

func describe(event quorate.Event) string {
	if event.Deleted {
		return event.Key + " -"
	}
	return event.Key + " " + string(event.Value)
}

func parallel(count int64, f func() error) (failure error) {
	results := make(chan error)
	for i := count; i > 0; i-- {
		go func() { results <- f() }()
	}
	for i := count; i > 0; i-- {
		if err := <-results; err != nil && !errors.Is(err, quorate.ErrNotFound) {
			failure = err
		}
	}
	return failure
}

func increment(ctx context.Context, token quorate.Token) error {
	item, err := client.Get(ctx, token.Lock)
	if err == nil || errors.Is(err, quorate.ErrNotFound) {
		_, err = client.Put(ctx, token.Lock, fmt.Append(nil, number("0"+string(item.Value))+1), token)
	}
	return err
}

func runRecipe(command string, a []string) (result any, err error) {
	switch command {
	case "close":
		closing.Store(true)
		err = client.Close()
	case "parallel-get":
		err = parallel(number(a[1]), func() error {
			_, err := client.Get(ctx, a[0])
			return err
		})
	case "lock-many":
		for i := int64(0); i < number(a[1]) && err == nil; i++ {
			_, err = lock(fmt.Sprint(a[0], i), "exclusive", number(a[2]), -1)
		}
		return runtime.NumGoroutine(), err
	case "lock-stuck":
		held, err := client.Lock(ctx, a[0], withTTL(a[1]), quorate.WithOnChange(func(quorate.LockState) { select {} }))
		if err == nil {
			go func() {
				<-held.Context().Done()
				fmt.Println("event signalled")
			}()
		}
		return granted(held, err)
	case "lock-cancel":
		limited, cancel := context.WithTimeout(ctx, millis(a[2]))
		defer cancel()
		if _, err = granted(client.Lock(limited, a[0], withTTL(a[1]))); errors.Is(err, context.DeadlineExceeded) {
			return "cancelled", nil
		}
		return "granted", err
	case "mutex":
		mutex := client.NewMutex(a[0])
		err = parallel(number(a[1]), func() (err error) {
			for i := number(a[2]); i > 0 && err == nil; i-- {
				err = mutex.Do(ctx, increment)
			}
			return err
		})
	case "mutex-hold":
		<-must(client.NewMutex(a[0], withTTL(a[1]), quorate.WithMaxHold(millis(a[2]))).Lock(ctx)).Context().Done()
	case "lead":
		go client.Lead(ctx, a[0], a[1], func(leading context.Context, token quorate.Token) (err error) {
			fmt.Println("event leading", token.Number)
			<-leading.Done()
			if closing.Load() {
				_, err = client.Put(ctx, a[0]+"/last", []byte(a[1]), token)
			}
			fmt.Println("event stopped")
			return err
		}, withTTL(a[2]), withStatus())
	case "lead-paused":
		go client.Lead(ctx, a[0], "", func(leading context.Context, _ quorate.Token) error {
			runtime.LockOSThread() // The signal must stop this thread before it goes on.
			err := syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGSTOP)
			fmt.Println("event", map[bool]string{true: "stop", false: "go on"}[leading.Err() != nil])
			return err
		}, withTTL(a[1]))
	case "recipe":
		return recipeState(), nil
	case "set-value":
		err = registration.SetValue(ctx, []byte(a[0]))
	case "mutex-lost":
		err := client.NewMutex(a[0], quorate.WithMaxHold(time.Millisecond)).Do(ctx, func(held context.Context, _ quorate.Token) error {
			<-held.Done()
			return os.ErrExist
		})
		return fmt.Sprint(errors.Is(err, quorate.ErrLockLost), errors.Is(err, os.ErrExist)), nil
	case "observe":
		go client.Observe(ctx, a[0], func(leader quorate.Leader, elected bool) {
			if !elected {
				leader.Value = "-"
			}
			fmt.Println("event leader", leader.Value)
		})
	case "join":
		if group, err = client.Group(ctx, a[0], nil); err == nil {
			registration, err = group.Join(ctx, a[1], []byte(a[2]), seconds(a[3]))
			recipeState = registration.State
		}
	case "members":
		var members []string
		for name, value := range group.Members() {
			members = append(members, name+"="+string(value))
		}
		sort.Strings(members)
		return strings.Join(members, " "), nil
	case "cache":
		cache, err = client.Cache(ctx, a[0], func(event quorate.Event) { fmt.Println("event change", describe(event)) })
		recipeState = cache.State
	case "cached":
		state := map[bool]string{true: "current", false: "stale"}[cache.Current()]
		items, revision := cache.Items()
		words := []string{state, fmt.Sprint(revision)}
		for _, item := range items {
			words = append(words, item.Key+"="+string(item.Value))
		}
		return strings.Join(words, " "), nil
	case "once-per":
		options := []quorate.LockOption{withTTL(a[2]), withStatus()}
		if len(a) > 4 {
			options = append(options, quorate.WithOffset(millis(a[4])))
		}
		if a[len(a)-1] == "repeat" {
			options = append(options, quorate.WithRepeatInterrupted())
		}
		go client.OncePer(ctx, a[0], millis(a[1]), func(running context.Context, token quorate.Token, start time.Time) error {
			fmt.Println("event run", start.UnixMilli(), token.Number)
			if a[3] == "endless" {
				<-running.Done()
			}
			if a[3] == "failing" {
				return errors.New("on purpose")
			}
			return nil
		}, options...)
	default:
		return runService(command, a)
	}
	return "", err
}
