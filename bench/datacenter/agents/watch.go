package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	watchTimeout = 660 * time.Second
	watchRetry   = time.Second
)

// The script numbers its changes, and writes the number into the output of a check.
var stampPattern = regexp.MustCompile(`stamp-(\d+)`)

// A content is the body of an answer. Watchers who receive the same bytes share it, so that it is decoded once.
type content struct {
	wire, text []byte
	stamp      int // The highest in the text.
	summary    string
}

// An arrival is a watcher's first answer with a stamp.
type arrival struct {
	content *content
	time    time.Time
}

var (
	contentsMutex sync.Mutex
	contents      = map[string]*content{} // The latest of each service.
	// If it is set, each watcher moves to its second service after its next answer and a random pause up to this long.
	switchPauseMax atomic.Int64
)

func contentOf(service string, answer reply) *content {
	contentsMutex.Lock()
	defer contentsMutex.Unlock()
	if known := contents[service]; known != nil && bytes.Equal(known.wire, answer.body.Bytes()) {
		return known
	}

	c := &content{wire: append([]byte(nil), answer.body.Bytes()...), text: answer.text()}
	for _, match := range stampPattern.FindAllSubmatch(c.text, -1) {
		if stamp, _ := strconv.Atoi(string(match[1])); stamp > c.stamp {
			c.stamp = stamp
		}
	}
	contents[service] = c
	return c
}

// summarize parses the text, which is too slow for the time in which answers arrive. Only for the main goroutine.
func (c *content) summarize() string {
	if c.summary != "" {
		return c.summary
	}
	var instances []struct {
		Node   struct{ Node string }
		Checks []struct{ Status, Output string }
	}
	check(json.Unmarshal(c.text, &instances))
	nodes, status := map[string]bool{}, "missing"
	for _, instance := range instances {
		nodes[instance.Node.Node] = true
		for _, result := range instance.Checks {
			if result.Output == fmt.Sprint("stamp-", c.stamp) {
				status = result.Status
			}
		}
	}
	c.summary = fmt.Sprintf("%d instances on %d nodes, %s", len(instances), len(nodes), status)
	return c.summary
}

// startWatch returns when the watch has its first answer.
func (a *agent) startWatch() {
	answered := make(chan bool)
	go a.watch(answered)
	<-answered
}

// watch follows a service as a program on the host would, with the header that Consul's Go client sends.
func (a *agent) watch(answered chan<- bool) {
	headers := a.clientHeaders + "accept-encoding: gzip\r\n"
	service, index := a.Watches[0], "0"
	for !a.dead.Load() {
		if pauseMax := switchPauseMax.Load(); pauseMax != 0 && service != a.Watches[1] {
			time.Sleep(time.Duration(rand.Int63n(pauseMax)))
			service, index = a.Watches[1], "0"
		}
		answer, reached := a.pool.send(request{"GET", "health/service/" + service + "?wait=10m&index=" + index, headers, nil, watchTimeout})
		if !reached || answer.status != 200 {
			if reached {
				count("refusal: " + answer.String())
			}
			time.Sleep(watchRetry)
			continue
		}

		received := &arrival{time: time.Now(), content: contentOf(service, answer)}
		answer.release()
		previous := a.latest.Load()
		if previous == nil || previous.content.stamp < received.content.stamp {
			a.latest.Store(received)
		}
		if previous == nil {
			close(answered)
		}
		index = answer.index
		count("answers")
		a.verifyRights()
	}
}
