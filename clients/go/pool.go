package quorate

import (
	"container/list"
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

const (
	quietRounds                = 7 // About three seconds of refusals, so that an election is not logged.
	maxIdleConnections         = 32
	minDialLimit, maxDialLimit = time.Second, 16 * time.Second
)

var errConnectionClosed = errors.New("the connection was closed before the request")

// connection is one socket, which carries one request at a time. Its transport may dial only once, because a second
// socket to the same address could lead to a member that was never probed.
type connection struct {
	transport  *http.Transport
	endpoint   int
	dialed     atomic.Bool
	generation int // Zero until the connection first enters the pool. The pool's mutex guards it.
}

func (c *Client) newConnection(endpoint int) *connection {
	conn := &connection{endpoint: endpoint % len(c.endpoints)}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if conn.dialed.Swap(true) {
			return nil, errConnectionClosed
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	conn.transport = &http.Transport{DialContext: dial, TLSClientConfig: c.tls, IdleConnTimeout: time.Minute, DisableCompression: true}
	return conn
}

func (conn *connection) close() { conn.transport.CloseIdleConnections() }

// pool hands out connections that have reached a member with a leader. It opens one connection at a time, so that a
// slow cluster causes no additional work.
type pool struct {
	client      *Client
	dialFailure atomic.Pointer[Error] // Explains timeouts. It is nil after a success.
	dialLimit   time.Duration         // Only the dialer uses it.

	mu                  sync.Mutex
	idle                []*connection
	ordinary, longPolls list.List // Each waiting request has a chan *connection.
	endpoint            int
	generation          int // A failure ends a generation, so connections that fail together cause one failover.
	dialing             bool
}

// take waits for a connection.
func (p *pool) take(ctx context.Context, longPoll bool) (*connection, *Error) {
	p.mu.Lock()
	if conn := p.popLocked(); conn != nil {
		p.mu.Unlock()
		return conn, nil
	}
	queue, ready := &p.ordinary, make(chan *connection, 1)
	if longPoll {
		queue = &p.longPolls
	}
	place := queue.PushBack(ready)
	if !p.dialing {
		p.dialing = true
		go p.dial()
	}
	p.mu.Unlock()
	select {
	case conn := <-ready:
		return conn, nil
	case <-ctx.Done():
	case <-p.client.closed.Done():
	}
	p.mu.Lock()
	queue.Remove(place)
	p.mu.Unlock()
	if len(ready) > 0 {
		p.put(<-ready)
	}
	return nil, p.client.interruption(ctx)
}

// takeNow returns an idle connection, or else one that is not probed.
func (p *pool) takeNow() *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	if conn := p.popLocked(); conn != nil {
		return conn
	}
	return p.client.newConnection(p.endpoint)
}

func (p *pool) popLocked() (conn *connection) {
	if last := len(p.idle) - 1; last >= 0 {
		conn, p.idle = p.idle[last], p.idle[:last]
	}
	return conn
}

// put accepts a connection whose member has just answered.
func (p *pool) put(conn *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if conn.generation == 0 {
		conn.generation = p.generation
	}
	switch {
	case conn.generation != p.generation || len(p.idle) == maxIdleConnections || p.client.closed.Err() != nil:
		conn.close()
	case p.ordinary.Len() > 0:
		p.ordinary.Remove(p.ordinary.Front()).(chan *connection) <- conn
	case p.longPolls.Len() > 0:
		p.longPolls.Remove(p.longPolls.Front()).(chan *connection) <- conn
	default:
		p.idle = append(p.idle, conn)
	}
}

// failOver gives up all connections that may share the member of a failed one, and selects the next endpoint.
func (p *pool) failOver(failed *connection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if failed.generation == p.generation {
		p.generation++
		p.endpoint = failed.endpoint + 1
		p.closeIdleLocked()
	}
}

func (p *pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closeIdleLocked()
}

func (p *pool) closeIdleLocked() {
	for _, conn := range p.idle {
		conn.close()
	}
	p.idle = nil
}

// dial adds connections while requests wait.
func (p *pool) dial() {
	c := p.client
	pauses, failures := backoff{round: len(c.endpoints)}, 0
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.ordinary.Len()+p.longPolls.Len() > 0 && c.closed.Err() == nil {
		endpoint, start := p.endpoint, time.Now()
		p.mu.Unlock()
		err := c.probe(endpoint, p.dialLimit)
		p.dialFailure.Store(err)
		if err == nil {
			p.dialLimit = longer(minDialLimit, shorter(4*time.Since(start), maxDialLimit))
			pauses.reset()
			failures = 0
		} else {
			failures++
			if failures == quietRounds*len(c.endpoints) {
				c.logFailure("no member serves this client", err)
			}
			if time.Since(start) >= p.dialLimit {
				p.dialLimit = shorter(2*p.dialLimit, maxDialLimit)
			}
			c.sleep(c.closed, pauses.next())
		}
		p.mu.Lock()
		if err != nil {
			p.endpoint = endpoint + 1
		}
	}
	p.dialing = false
}

// probe opens a connection, which enters the pool if its member works. A refusal also shows that the member works.
func (c *Client) probe(endpoint int, limit time.Duration) *Error {
	ctx, cancel := context.WithTimeout(c.closed, limit)
	defer cancel()
	r := c.newRequest(repeatable, "auth/status", object{})
	if c.speaksConsul() {
		r = c.newConsulRequest(repeatable, http.MethodGet, consulProbePath, nil)
	}
	r.silenceLimit = maxSilenceLimit
	if err := c.exchange(ctx, c.newConnection(endpoint), r, new(any)); err != nil && err.Code == CodeUnavailable {
		return err
	}
	return nil
}
