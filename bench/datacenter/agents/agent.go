package main

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"sync/atomic"
	"time"
)

// These are the defaults of src/agent.
const (
	agentTTL           = 10 * time.Second
	heartbeatInterval  = agentTTL / 5
	heartbeatRetry     = heartbeatInterval / 5
	comparisonInterval = 30 * time.Second
	comparisonRetry    = 500 * time.Millisecond
	joinRetry          = time.Second
	serverListInterval = 30 * time.Second
	serverListRetry    = 2 * time.Second
	rightsAgeMax       = 30 * time.Second
	callTimeout        = 4 * time.Second
	requestTimeout     = 15 * time.Second
)

const heartbeatPath = "internal/agent/heartbeat"

// Waking up costs the generator more than a request does, so the agents' timers expire together.
const timerTick = 20 * time.Millisecond

// aligned extends a pause to the next tick.
func aligned(pause time.Duration) time.Duration {
	return time.Until(time.Now().Add(pause + timerTick).Truncate(timerTick))
}

func sleep(pause time.Duration) { time.Sleep(aligned(pause)) }

// A host is the script's description of one agent.
type host struct {
	Number                   int
	Name, ID, Address, Token string
	Watches                  []string        // Services. Only one is watched at a time.
	Service                  json.RawMessage // The body that registers the service whose check flaps.
	Flaps                    [2]struct {     // The requests that make a check fail and pass.
		Path string
		Body json.RawMessage
	}
}

// An agent sends the requests of one host.
type agent struct {
	host
	pool                      *pool
	clientHeaders, ownHeaders string
	dead, failing             atomic.Bool
	rightsVerified            atomic.Int64  // Nanoseconds since 1970.
	compareNow                chan struct{} // Has room for one request.
	latest                    atomic.Pointer[arrival]
}

func newAgent(h host) *agent {
	a := &agent{host: h, pool: newPool(h.Address, h.Number), compareNow: make(chan struct{}, 1)}
	common := ""
	if config.Proof != "" {
		common = fmt.Sprintf("x-quorate-agent: %s\r\nx-quorate-node: %s\r\n", config.Proof, h.Name)
	}
	a.clientHeaders = fmt.Sprintf("%sx-consul-token: %s\r\n", common, h.Token)
	a.ownHeaders = fmt.Sprintf("%sauthorization: Bearer %s\r\nx-quorate-secret: %s\r\n", common, h.Token, h.ID)
	return a
}

// call returns the status code, or 0 after an outage. It counts each refusal.
func (a *agent) call(r request) int {
	answer, reached := a.pool.send(r)
	if !reached {
		return 0
	}
	defer answer.release()
	if r.path == heartbeatPath && answer.status == 200 {
		a.pool.isLarge.Store(answer.body.String() == "large")
	}
	if answer.status != 200 {
		count("refusal: " + answer.String())
	}
	return answer.status
}

// start returns when the node and its service are registered.
func (a *agent) start() {
	a.join()
	go a.sendHeartbeats()
	for a.call(request{"PUT", "agent/service/register?local-scripts", a.clientHeaders, a.Service, callTimeout}) != 200 {
		sleep(comparisonRetry)
	}
	go a.compareWithCatalog()
	go a.followServerList()
}

func (a *agent) join() {
	body := fmt.Appendf(nil, `{"Node":%q,"ID":%q,"Address":%q,"TTL":%d}`, a.Name, a.ID, a.Address, agentTTL)
	for !a.dead.Load() {
		if a.call(request{"GET", "catalog/node/" + a.Name, a.clientHeaders, nil, heartbeatInterval}) == 200 &&
			a.call(request{"GET", "health/node/" + a.Name, a.clientHeaders, nil, heartbeatInterval}) == 200 &&
			a.call(request{"PUT", "internal/agent/join", a.ownHeaders, body, callTimeout}) == 200 {
			return
		}
		sleep(joinRetry)
	}
}

func (a *agent) sendHeartbeats() {
	heartbeat := request{"PUT", heartbeatPath, a.ownHeaders, []byte(a.Address), heartbeatInterval}
	for !a.dead.Load() {
		switch a.call(heartbeat) {
		case 200:
			count("heartbeats")
			if a.pool.isLarge.Load() {
				sleep(2 * heartbeatInterval)
			} else {
				sleep(heartbeatInterval)
			}
		case 409:
			count("failed hosts")
			a.join()
			a.requestComparison()
		default:
			a.requestComparison()
			sleep(heartbeatRetry)
		}
	}
}

func (a *agent) requestComparison() {
	select {
	case a.compareNow <- struct{}{}:
	default:
	}
}

func (a *agent) compareWithCatalog() {
	// Real hosts start at different times, so their comparisons are spread over the interval.
	pause := time.Duration(rand.Int63n(int64(comparisonInterval)))
	for !a.dead.Load() {
		select {
		case <-a.compareNow:
		case <-time.After(aligned(pause)):
		}
		for !a.dead.Load() && a.call(request{"GET", "internal/agent/records", a.ownHeaders, nil, callTimeout}) == 0 {
			sleep(comparisonRetry)
		}
		sleep(comparisonRetry)
		pause = comparisonInterval - comparisonRetry
	}
}

func (a *agent) followServerList() {
	sleep(time.Duration(rand.Int63n(int64(serverListInterval))))
	for !a.dead.Load() {
		pause := serverListRetry
		answer, reached := a.pool.send(request{"GET", "internal/server", a.clientHeaders, nil, 3 * time.Second})
		if reached && answer.status == 200 && a.pool.useServerList(answer.body.Bytes()) >= 3 {
			pause = serverListInterval
		}
		sleep(pause)
	}
}

// verifyRights renews the agent's copy of the token's rights, as a real agent does after it has forwarded an answer.
func (a *agent) verifyRights() {
	now := time.Now().UnixNano()
	if !config.AsAgents || now-a.rightsVerified.Load() < int64(rightsAgeMax) {
		return
	}
	a.rightsVerified.Store(now)
	go a.call(request{"GET", "internal/agent/rights", a.clientHeaders, nil, callTimeout})
}

// flap changes the status of the host's check, and sends the result through `sender`.
func (a *agent) flap(sender *agent) {
	wasFailing := a.failing.Load()
	a.failing.Store(!wasFailing)
	change := a.Flaps[0]
	if wasFailing {
		change = a.Flaps[1]
	}
	if sender.call(request{"PUT", change.Path, a.clientHeaders, change.Body, requestTimeout}) == 200 {
		count("flaps")
	}
}

func (a *agent) kill() {
	a.dead.Store(true)
	a.pool.close()
}
