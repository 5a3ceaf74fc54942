package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	connectTimeout    = 2 * time.Second
	newConnectionTime = 8 * time.Second // Is added to the timeouts in a large datacenter.
	idleTimeout       = 30 * time.Second
)

type request struct {
	method, path string
	headers      string // Complete lines.
	body         []byte
	timeout      time.Duration // Applies to each attempt.
}

type reply struct {
	status  int
	index   string
	gzipped bool
	body    *bytes.Buffer
}

// Allocating each body would make the garbage collector the generator's main cost.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func (r reply) release() { buffers.Put(r.body) }

// text returns a decompressed copy of the body.
func (r reply) text() []byte {
	var content io.Reader = bytes.NewReader(r.body.Bytes())
	if r.gzipped {
		reader, err := gzip.NewReader(content)
		check(err)
		content = reader
	}
	text, err := io.ReadAll(content)
	check(err)
	return text
}

func (r reply) String() string { return fmt.Sprintf("%d %.80s", r.status, r.text()) }

func (r reply) isOutage() bool {
	return r.status == 503 || r.status == 500 && (bytes.HasPrefix(r.text(), []byte("No cluster leader")) ||
		bytes.HasPrefix(r.text(), []byte("leadership lost")))
}

// A punctualConn does not report a timeout if the answer is there. Thousands of agents share one thread, so an agent may
// look long after its deadline.
type punctualConn struct{ net.Conn }

func (c punctualConn) Read(buffer []byte) (int, error) {
	count, err := c.Conn.Read(buffer)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return count, err
	}
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	return c.Conn.Read(buffer)
}

// A connection speaks HTTP/1.1 directly, because net/http needs two more goroutines for each.
type connection struct {
	socket    net.Conn
	stream    *tls.Conn
	reader    *bufio.Reader
	idleSince time.Time
}

func (c *connection) exchange(r request) (reply, error) {
	message := make([]byte, 0, 512+len(r.body))
	message = fmt.Appendf(message, "%s /v1/%s HTTP/1.1\r\nhost: localhost\r\n%scontent-length: %d\r\n\r\n%s",
		r.method, r.path, r.headers, len(r.body), r.body)
	if _, err := c.stream.Write(message); err != nil {
		return reply{}, err
	}

	var answer reply
	var content io.Reader = &bytes.Reader{}
	for {
		line, err := c.reader.ReadSlice('\n')
		if err != nil {
			return reply{}, err
		}
		name, value, _ := strings.Cut(string(bytes.TrimSpace(line)), " ")
		switch strings.ToLower(name) {
		case "http/1.1":
			answer.status, _ = strconv.Atoi(value[:3])
		case "x-consul-index:":
			answer.index = value
		case "content-encoding:":
			answer.gzipped = value == "gzip"
		case "content-length:":
			length, _ := strconv.ParseInt(value, 10, 64)
			content = &io.LimitedReader{R: c.reader, N: length}
		case "transfer-encoding:":
			content = httputil.NewChunkedReader(c.reader)
		case "":
			answer.body = buffers.Get().(*bytes.Buffer)
			answer.body.Reset()
			return answer, c.readBody(content, answer.body)
		}
	}
}

func (c *connection) readBody(content io.Reader, body *bytes.Buffer) error {
	if _, err := body.ReadFrom(content); err != nil {
		return err
	}
	switch framed := content.(type) {
	case *bytes.Reader:
		return nil
	case *io.LimitedReader:
		if framed.N != 0 {
			return io.ErrUnexpectedEOF
		}
		return nil
	}
	_, err := c.reader.ReadSlice('\n') // An empty line follows the last chunk.
	return err
}

// An attempt is one request to one server. The pool's mutex guards its fields.
type attempt struct {
	server int
	abort  func()
	moved  bool // Another request has found that the server fails.
}

// A pool sends one agent's requests as src/toolkit/consul/server_pool.h does. It uses a server until that server fails
// or has no leader. All pending requests then move to the next server. Each concurrent request has its own connection.
type pool struct {
	source  *net.TCPAddr
	number  int         // Selects the preferred server.
	isLarge atomic.Bool // As the last heartbeat has said.

	mutex   sync.Mutex
	current int
	listed  string // The servers' own latest list of servers.
	idle    map[int][]*connection
	pending map[*attempt]bool
	closed  bool
}

func newPool(source string, number int) *pool {
	return &pool{source: &net.TCPAddr{IP: net.ParseIP(source)}, number: number, current: number % len(config.Servers),
		idle: map[int][]*connection{}, pending: map[*attempt]bool{}}
}

// send tries each server once. It returns false if none was reached or had a leader.
func (p *pool) send(r request) (reply, bool) {
	p.mutex.Lock()
	server := p.current
	p.mutex.Unlock()

	for range config.Servers {
		a := &attempt{server: server, abort: func() {}}
		answer, err := p.try(a, r)
		if err == nil && !answer.isOutage() {
			return answer, true
		}
		if err == nil {
			err = errors.New(answer.String())
		}
		server = p.failOver(a, err)
	}
	p.mutex.Lock()
	p.listed = "" // The next list sends the agent back to its preferred server.
	p.mutex.Unlock()
	return reply{}, false
}

func (p *pool) try(a *attempt, r request) (reply, error) {
	deadline := time.Now().Add(r.timeout)
	c, err := p.begin(a)
	if c == nil && err == nil {
		var extra time.Duration
		if p.isLarge.Load() {
			extra = newConnectionTime
		}
		deadline = deadline.Add(extra)
		c, err = p.dial(a, connectTimeout+extra)
	}
	var answer reply
	if err == nil {
		c.socket.SetDeadline(deadline)
		answer, err = c.exchange(r)
	}

	p.mutex.Lock()
	defer p.mutex.Unlock()
	delete(p.pending, a)
	if err == nil && !a.moved {
		c.idleSince = time.Now()
		p.idle[a.server] = append(p.idle[a.server], c)
	} else if c != nil {
		c.socket.Close()
	}
	return answer, err
}

// begin records the attempt as pending. It returns an idle connection if there is one.
func (p *pool) begin(a *attempt) (*connection, error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.closed {
		a.moved = true
		return nil, net.ErrClosed
	}
	p.pending[a] = true
	for idle := p.idle[a.server]; len(idle) > 0; idle = p.idle[a.server] {
		c := idle[len(idle)-1]
		p.idle[a.server] = idle[:len(idle)-1]
		if time.Since(c.idleSince) < idleTimeout {
			a.abort = func() { c.socket.Close() }
			return c, nil
		}
		c.socket.Close()
	}
	return nil, nil
}

func (p *pool) dial(a *attempt, timeout time.Duration) (*connection, error) {
	dialer := net.Dialer{LocalAddr: p.source, Timeout: timeout, KeepAlive: -1}
	socket, err := dialer.Dial("tcp4", config.Servers[a.server])
	if err != nil {
		return nil, err
	}
	count("connections")
	stream := tls.Client(punctualConn{socket}, tlsConfig)
	c := &connection{socket: socket, stream: stream, reader: bufio.NewReaderSize(stream, 1024)}

	p.mutex.Lock()
	defer p.mutex.Unlock()
	a.abort = func() { socket.Close() }
	if a.moved {
		return c, net.ErrClosed
	}
	return c, nil
}

// failOver returns the server for the request's next attempt.
func (p *pool) failOver(failed *attempt, cause error) int {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if failed.moved {
		return p.current
	}
	for errors.Unwrap(cause) != nil { // The outer errors have addresses, and so could not be counted together.
		cause = errors.Unwrap(cause)
	}
	count("failover: " + cause.Error())

	step := 1
	if p.number/len(config.Servers)%2 == 1 { // For half of the agents, the ring runs backwards.
		step = len(config.Servers) - 1
	}
	next := (failed.server + step) % len(config.Servers)
	if failed.server == p.current {
		p.current = next
		p.abortPending(failed.server)
	}
	p.closeIdle(failed.server)
	return next
}

func (p *pool) abortPending(server int) {
	for a := range p.pending {
		if a.server == server {
			a.moved = true
			a.abort()
		}
	}
}

func (p *pool) closeIdle(server int) {
	for _, c := range p.idle[server] {
		c.socket.Close()
	}
	delete(p.idle, server)
}

// useServerList moves to the preferred server if the list has changed. It returns the length of the list.
func (p *pool) useServerList(body []byte) int {
	var status struct{ Servers []string }
	check(json.Unmarshal(body, &status))
	sort.Strings(status.Servers)
	listed := strings.Join(status.Servers, ",")

	p.mutex.Lock()
	defer p.mutex.Unlock()
	for server, address := range config.Servers {
		if listed != p.listed && listed != "" && address == status.Servers[p.number%len(status.Servers)] {
			p.current = server
		}
	}
	p.listed = listed
	return len(status.Servers)
}

func (p *pool) close() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.closed = true
	for server := range config.Servers {
		p.abortPending(server)
		p.closeIdle(server)
	}
}
