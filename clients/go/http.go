package quorate

// This file sends single requests to one member's JSON gateway. retry.go adds retries and login.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

const (
	heartbeatHeader   = "Quorate-Heartbeat-Ms"
	monitorInterval   = 250 * time.Millisecond
	minSilenceLimit   = 2500 * time.Millisecond
	maxSilenceLimit   = 20 * time.Second
	writeSilenceLimit = 8 * time.Second
	maxRefusalBytes   = 1 << 20
)

// These HTTP statuses refuse a request's target or size. A proxy may send others after forwarding the request.
var refusalStatuses = map[int]bool{404: true, 405: true, 413: true, 414: true, 421: true, 431: true}

type object = map[string]any // A JSON object.

// request holds what the attempts of one request share.
type request struct {
	effect       effect
	method, path string
	body         object
	space, token string
	fences       []Token
	silenceLimit time.Duration // After this much silence, the connection has failed.
	minWait      time.Duration // The request stays on a silent connection for at least this long.

	// These fields describe the latest attempt.
	logins []*login
	sentAt time.Duration
	index  uint64 // The X-Consul-Index of the answer.
}

func (c *Client) newRequest(e effect, path string, body object) *request {
	r := &request{effect: e, method: http.MethodPost, path: path, body: body, space: c.space, silenceLimit: minSilenceLimit}
	if e == write {
		r.minWait = writeSilenceLimit
	}
	return r
}

func (r *request) encodedBody() ([]byte, error) {
	if r.method == http.MethodGet || r.method == http.MethodDelete {
		return nil, nil
	}
	return json.Marshal(r.body)
}

func (r *request) header() http.Header {
	header := http.Header{"Grpc-Metadata-Hasleader": {"true"}, heartbeatHeader: {"1000"}}
	optional := map[string]string{"Quorate-Space": percentEncode(r.space), "Authorization": r.token, "Quorate-Fence": fenceText(r.fences)}
	for name, value := range optional {
		if value != "" {
			header.Set(name, value)
		}
	}
	return header
}

// buffers keeps the decoders' buffers of finished requests for later ones.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// stream is an open response, which consists of JSON messages, and of empty lines as heartbeats.
type stream struct {
	client  *Client
	conn    *connection
	request *request
	url     string
	ctx     context.Context
	cancel  context.CancelFunc
	body    io.ReadCloser
	status  int
	header  http.Header
	decoder decoder
	silence atomic.Int64 // How long the current read has waited, in nanoseconds.
	paused  atomic.Bool  // Nothing reads the stream, so silence means nothing.
	silent  atomic.Bool  // The monitor has ended the stream.
}

// exchange makes one attempt of a request that has one response. If the member works, the connection enters the pool.
func (c *Client) exchange(ctx context.Context, conn *connection, r *request, response any) *Error {
	s, err := c.open(ctx, conn, r)
	if err != nil {
		return err
	}
	defer s.cancel()
	if c.speaksConsul() {
		err = s.receiveConsul(response)
	} else {
		err = s.receiveOnly(response)
	}
	if err != nil && err.Code == CodeUnavailable {
		s.close()
	} else if _, unread := io.Copy(io.Discard, s); unread != nil || s.ctx.Err() != nil {
		s.close()
	} else {
		c.pool.put(s.conn)
	}
	return err
}

// open sends a request. If conn is nil, it waits for a connection from the pool.
func (c *Client) open(ctx context.Context, conn *connection, r *request) (*stream, *Error) {
	data, err := r.encodedBody()
	if err != nil {
		return nil, &Error{Code: CodeInvalidArgument, Message: err.Error(), cause: err}
	}
	if conn == nil {
		var interrupted *Error
		if conn, interrupted = c.pool.take(ctx, r.effect == longPoll); interrupted != nil {
			return nil, interrupted
		}
	}
	s := &stream{client: c, conn: conn, request: r, url: c.endpoints[conn.endpoint], body: http.NoBody}
	s.ctx, s.cancel = context.WithCancel(ctx)
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	root, header := "/v3/", r.header()
	if c.speaksConsul() {
		root, header = "/v1/", c.consulHeader
	}
	outgoing, err := http.NewRequestWithContext(httptrace.WithClientTrace(s.ctx, trace), r.method,
		s.url+root+r.path, bytes.NewReader(data))
	if err != nil {
		s.close()
		return nil, &Error{Code: CodeInvalidArgument, Message: err.Error(), cause: err}
	}
	outgoing.Header, r.sentAt = header, bootTime()
	go s.monitor(r.silenceLimit)
	response, err := conn.transport.RoundTrip(outgoing)
	if err != nil {
		defer s.close()
		// The transport dials again for a POST only if it has written no byte of it.
		return nil, s.broken(err, connected.Load() && !errors.Is(err, errConnectionClosed))
	}
	conn.dialed.Store(!response.Close) // Behind a proxy without keep-alive, each request needs a new socket.
	s.body, s.status, s.header, s.decoder.source = response.Body, response.StatusCode, response.Header, s
	return s, nil
}

// Read reads the body, and lets the monitor measure the wait.
func (s *stream) Read(buffer []byte) (int, error) {
	s.silence.Store(0)
	s.paused.Store(false)
	defer s.paused.Store(true)
	return s.body.Read(buffer)
}

// monitor ends the stream if the client is closed or the connection is silent. It counts its own intervals instead of
// reading a clock, so a pause of this process is not mistaken for silence.
func (s *stream) monitor(limit time.Duration) {
	defer s.cancel()
	c, wait := s.client, longer(limit, s.request.minWait)
	for c.sleep(s.ctx, monitorInterval) {
		if s.paused.Load() {
			continue
		}
		silence := time.Duration(s.silence.Add(int64(monitorInterval)))
		if silence >= limit {
			c.pool.failOver(s.conn)
		}
		if silence >= wait {
			s.silent.Store(true)
			return
		}
	}
}

// receive decodes the next message into response.
func (s *stream) receive(response any) *Error {
	var failure []byte
	var err error
	if s.status == http.StatusOK {
		failure = s.decoder.response(response)
		err = s.decoder.err
	} else {
		failure, err = io.ReadAll(io.LimitReader(s, maxRefusalBytes))
	}
	if err != nil {
		return s.broken(err, true)
	}
	if s.status == http.StatusOK && failure == nil {
		return nil
	}

	refusal := s.refusal(failure)
	if refusal.Code == CodeUnavailable {
		s.client.pool.failOver(s.conn)
	}
	return refusal
}

// receiveOnly is like receive, for a response that has only one message.
func (s *stream) receiveOnly(response any) *Error {
	buffer := buffers.Get().(*[]byte)
	s.decoder.data = (*buffer)[:0]
	defer func() {
		*buffer, s.decoder.data = s.decoder.data, nil
		buffers.Put(buffer)
	}()

	if err := s.receive(response); err != nil {
		return err
	}
	if err := s.decoder.finish(); err != nil {
		return s.broken(err, true)
	}
	return nil
}

func (s *stream) refusal(text []byte) *Error {
	type status struct {
		Code            Code
		StreamCode      Code `json:"grpc_code"`
		Message, Reason string
		MayHaveHappened *bool `json:"may_have_happened"`
	}
	var found status
	parsed := json.Unmarshal(text, &found) == nil
	code := found.Code + found.StreamCode
	if !parsed || code < CodeCanceled || code > CodeUnauthenticated { // A proxy's JSON may have an HTTP status as its code.
		return s.httpError(text)
	}
	err := newError(code, found.Message)
	err.reason = found.Reason
	switch err.Code {
	case CodeCanceled, CodeUnknown, CodeDeadlineExceeded, CodeInternal, CodeUnavailable:
		err.MayHaveHappened = found.MayHaveHappened == nil || *found.MayHaveHappened
	}
	return err
}

// httpError classifies a failure by its HTTP status alone.
func (s *stream) httpError(text []byte) *Error {
	message := fmt.Sprintf("%s: HTTP %d %.200q", s.url, s.status, text)
	if s.status/100 == 4 {
		forwarded := !refusalStatuses[s.status]
		return &Error{Code: CodeInvalidArgument, Message: message, MayHaveHappened: forwarded, proxyFailure: forwarded}
	}
	return &Error{Code: CodeUnavailable, Message: message, MayHaveHappened: true}
}

func (s *stream) broken(cause error, sent bool) *Error {
	// A client with short deadlines must also leave a frozen member.
	timedOutInSilence := errors.Is(s.ctx.Err(), context.DeadlineExceeded) && s.status == 0 && s.request.effect != longPoll
	if s.ctx.Err() == nil || timedOutInSilence {
		s.client.pool.failOver(s.conn)
	}
	if s.silent.Load() {
		s.request.silenceLimit = shorter(2*s.request.silenceLimit, maxSilenceLimit)
		return &Error{Code: CodeUnavailable, Message: s.url + " does not answer", MayHaveHappened: sent}
	}
	message := s.url + ": " + cause.Error()
	return &Error{Code: CodeUnavailable, Message: message, MayHaveHappened: sent, cause: cause}
}

func (s *stream) close() {
	s.cancel()
	s.body.Close()
	s.conn.close()
}
