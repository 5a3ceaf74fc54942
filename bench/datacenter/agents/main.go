// This program simulates agents for bench/discovery.py. It reads the configuration and then commands from its standard
// input, and answers each with one line. All are JSON. It ends with its input.
package main

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log"
	"math/rand"
	"os"
	"sync"
	"time"
)

// More concurrent starts would only lengthen the servers' queues.
const startsAtOnce = 2

var config struct {
	Servers          []string // Sorted.
	Certificate, Key string
	Proof            string // Of Quorate's `encrypt` key. Empty for Consul.
	AsAgents         bool   // Otherwise the hosts are plain clients, which only watch and flap.
	Hosts            []host
}

var (
	tlsConfig   *tls.Config
	agents      []*agent
	countsMutex sync.Mutex
	counts      = map[string]int{}
)

type command struct {
	Do      string
	Stamp   int
	Seconds float64  // A timeout, or the length of a pause.
	Hosts   []string // Names.
}

// A delivery describes the watchers who have received a stamp.
type delivery struct {
	Last      float64        // Seconds since 1970.
	Bytes     int            // Of all bodies, as sent.
	Summaries map[string]int // The number of watchers for each summary of an answer.
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func count(event string) {
	countsMutex.Lock()
	defer countsMutex.Unlock()
	counts[event]++
}

func loadTLS() {
	certificate, err := tls.LoadX509KeyPair(config.Certificate, config.Key)
	check(err)
	// Verifying the script's own servers would only take CPU time from them. They still verify the client's certificate.
	tlsConfig = &tls.Config{Certificates: []tls.Certificate{certificate}, InsecureSkipVerify: true}
}

// startEach runs `start` for a few agents at a time. It returns how many have finished by the deadline.
func startEach(start func(*agent), deadline time.Time) int {
	finished, expired := make(chan bool, len(agents)), time.After(time.Until(deadline))
	begun := 0
	for done := range agents {
		for ; begun < len(agents) && begun < done+startsAtOnce; begun++ {
			go func(a *agent) {
				start(a)
				finished <- true
			}(agents[begun])
		}
		select {
		case <-finished:
		case <-expired:
			return done
		}
	}
	return len(agents)
}

// awaitStamp returns when each live watcher has received the stamp, or at the deadline.
func awaitStamp(stamp int, deadline time.Time) {
	for _, a := range agents {
		for !a.dead.Load() && a.arrivalOf(stamp) == nil && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func (a *agent) arrivalOf(stamp int) *arrival {
	if latest := a.latest.Load(); latest != nil && latest.content.stamp == stamp {
		return latest
	}
	return nil
}

func describeDelivery(stamp int) delivery {
	d := delivery{Summaries: map[string]int{}}
	for _, a := range agents {
		received := a.arrivalOf(stamp)
		if received == nil {
			continue
		}
		if seconds := float64(received.time.UnixNano()) / 1e9; seconds > d.Last {
			d.Last = seconds
		}
		d.Bytes += len(received.content.wire)
		d.Summaries[received.content.summarize()]++
	}
	return d
}

func flapChecks(interval time.Duration) {
	// Consul's agents keep a connection open, so a flap must not cost Consul a TLS handshake.
	shared := newAgent(agents[0].host)
	for range time.Tick(interval) {
		a := agents[rand.Intn(len(agents))]
		if config.AsAgents {
			go a.flap(a)
		} else {
			go a.flap(shared)
		}
	}
}

func kill(names []string) {
	doomed := map[string]bool{}
	for _, name := range names {
		doomed[name] = true
	}
	for _, a := range agents {
		if doomed[a.Name] {
			a.kill()
		}
	}
}

func takeCounts() map[string]int {
	countsMutex.Lock()
	defer countsMutex.Unlock()
	taken := counts
	counts = map[string]int{}
	return taken
}

func run(c command) any {
	duration := time.Duration(c.Seconds * float64(time.Second))
	switch c.Do {
	case "join":
		return startEach((*agent).start, time.Now().Add(duration))
	case "watch":
		return startEach((*agent).startWatch, time.Now().Add(duration))
	case "switch":
		switchPauseMax.Store(int64(duration))
	case "await":
		awaitStamp(c.Stamp, time.Now().Add(duration))
	case "describe":
		return describeDelivery(c.Stamp)
	case "flap":
		go flapChecks(duration)
	case "kill":
		kill(c.Hosts)
	case "counts":
		return takeCounts()
	default:
		log.Fatalf("unknown command %q", c.Do)
	}
	return nil
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	check(input.Decode(&config))
	loadTLS()
	for _, h := range config.Hosts {
		agents = append(agents, newAgent(h))
	}
	config.Hosts = nil
	rand.Seed(int64(agents[0].Number))
	check(output.Encode(nil))

	for {
		var c command
		err := input.Decode(&c)
		if err == io.EOF {
			return
		}
		check(err)
		check(output.Encode(run(c)))
	}
}
