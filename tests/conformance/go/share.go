package main

// This file has the commands for shared partitions.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"quorate.example/quorate"
)

var (
	shareStatus      *quorate.RecipeStatus
	closeShare       func()
	unstuck, unstick = context.WithCancel(context.Background())
)

func share(name string, partitions int, ttl, mode string) {
	work := func(running context.Context, partition int, token quorate.Token) error {
		fmt.Println("event start", partition, token.Number)
		defer fmt.Println("event stop", partition, token.Number)
		if mode == "failing" {
			return errors.New("on purpose")
		}
		<-running.Done()
		if mode == "stuck" {
			fmt.Println("event asked", partition)
			<-unstuck.Done()
		}
		return nil
	}

	status, ended := &quorate.RecipeStatus{}, make(chan error, 1)
	sharing, cancel := context.WithCancel(ctx)
	go func() {
		defer close(ended)
		ended <- client.Share(sharing, name, partitions, work, withTTL(ttl), quorate.WithStatus(status))
	}()
	shareStatus, recipeState = status, status.State
	closeShare = func() {
		cancel()
		<-ended
	}
}

func runShare(command string, a []string) (any, error) {
	switch command {
	case "share":
		share(a[0], int(number(a[1])), a[2], a[3])
	case "unstick":
		unstick()
	case "partitions":
		return strings.Trim(fmt.Sprint(shareStatus.Partitions()), "[]"), nil
	case "close-share":
		closeShare()
	default:
		return runRecipe(command, a)
	}
	return "", nil
}
