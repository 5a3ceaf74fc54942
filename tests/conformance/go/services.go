package main

// This file has the commands for service discovery.

import (
	"fmt"
	"io"
	"sort"
	"strings"

	"quorate.example/quorate"
)

var (
	follower    *quorate.ServiceFollower
	lastService io.Closer
)

func optional(word string) string {
	if word == "-" {
		return ""
	}
	return word
}

func describeInstances(instances []quorate.Instance) string {
	var words []string
	for _, one := range instances {
		var meta []string
		for name, value := range one.Meta {
			meta = append(meta, name+"="+value)
		}
		sort.Strings(meta)
		words = append(words, fmt.Sprintf("%s|%s|%d|%s|%s", one.ID, one.Address, one.Port, strings.Join(one.Tags, ","), strings.Join(meta, ",")))
	}
	return strings.Join(words, " ")
}

func registerService(a []string) (any, error) {
	service := quorate.Service{Name: optional(a[0]), Port: int(number(a[1])), TTL: seconds(a[2]), Address: optional(a[3])}
	if a[4] != "-" {
		service.Tags = strings.Split(a[4], ",")
	}
	if name, value, found := strings.Cut(a[5], "="); found {
		service.Meta = map[string]string{name: value}
	}
	registered, err := client.RegisterService(ctx, service)
	if err != nil {
		return nil, err
	}
	recipeState, lastService = registered.State, registered
	return registered.ID(), nil
}

func runService(command string, a []string) (result any, err error) {
	switch command {
	case "register-service":
		return registerService(a)
	case "follow-service":
		follower, err = client.FollowService(ctx, optional(a[0]), optional(a[1]), func(found []quorate.Instance) {
			if a[2] == "count" {
				fmt.Println("event instances", len(found))
			} else {
				fmt.Println("event instances", describeInstances(found))
			}
		})
		recipeState, lastService = follower.State, follower
	case "instances":
		return describeInstances(follower.Instances()), nil
	case "close-service":
		err = lastService.Close()
	default:
		panic("unknown command " + command)
	}
	return "", err
}
