package quorate

// This file sends single requests to one member's JSON gateway. retry.go adds failover, retries and login.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

const (
	silenceLimit = time.Second // A member that has answered nothing for this long is probed.
	probeTimeout = 2 * time.Second
)

// These HTTP statuses refuse a request's target or size. A proxy may send others after forwarding the request.
var refusalStatuses = map[int]bool{404: true, 405: true, 413: true, 414: true, 421: true, 431: true}

type object = map[string]any // A JSON object.

type member struct {
	index     int
	url       string
	responses atomic.Uint64 // Counts the messages that the member has sent.
}

type request struct {
	path   string
	body   object
	header http.Header
}

// outlivesClient marks the context of a request that Close does not cancel.
type outlivesClient struct{}

// stream is an open response, whose lines are JSON messages.
type stream struct {
	member *member
	body   io.ReadCloser
	status int
	lines  *bufio.Reader
	cancel context.CancelFunc
	silent atomic.Bool // The member has not answered a probe.
}

// exchange makes one attempt of a request that has one response.
func (c *Client) exchange(ctx context.Context, m *member, r request, response any) *Error {
	s, err := c.open(ctx, m, r, true)
	if err != nil {
		return err
	}
	defer s.close()
	err = s.receive(response)
	_, _ = io.Copy(io.Discard, s.lines) // Reading to the end lets the connection be reused.
	return err
}

// open sends a request. If monitored is true, the stream ends when its member stops working.
func (c *Client) open(ctx context.Context, m *member, r request, monitored bool) (*stream, *Error) {
	if monitored && m != c.current.Load() { // The login has failed over.
		return nil, errResend
	}
	data, err := json.Marshal(r.body)
	if err != nil {
		return nil, &Error{Code: CodeInvalidArgument, Message: err.Error(), cause: err}
	}
	s := &stream{member: m}
	ctx, s.cancel = context.WithCancel(ctx)
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	post, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodPost,
		m.url+"/v3/"+r.path, bytes.NewReader(data))
	if err != nil {
		s.cancel()
		return nil, &Error{Code: CodeInvalidArgument, Message: err.Error(), cause: err}
	}
	post.Header = r.header
	if monitored {
		go c.monitor(ctx, s)
	}
	// The transport repeats a POST only if it has written no byte of it.
	response, err := c.transport.RoundTrip(post)
	if err != nil {
		s.cancel()
		return nil, s.broken(err, connected.Load())
	}
	s.body, s.status, s.lines = response.Body, response.StatusCode, bufio.NewReader(response.Body)
	return s, nil
}

// monitor ends the stream if the client is closed, or if the member is stopped or unreachable.
func (c *Client) monitor(ctx context.Context, s *stream) {
	defer s.cancel()
	for {
		responses := s.member.responses.Load()
		if !c.sleep(ctx, silenceLimit) {
			return
		}
		if s.member.responses.Load() == responses {
			c.probe(ctx, s.member)
		}
		if s.member.responses.Load() == responses {
			s.silent.Store(true)
			return
		}
	}
}

// probe makes a member that works send a response, which may be a refusal.
func (c *Client) probe(ctx context.Context, m *member) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	body := object{"key": []byte{0}, "serializable": true}
	if s, err := c.open(ctx, m, request{"kv/range", body, spaceHeader(c.space)}, false); err == nil {
		_ = s.receive(&struct{}{})
		s.close()
	}
}

// receive decodes the next message into response.
func (s *stream) receive(response any) *Error {
	line, err := s.lines.ReadBytes('\n')
	if err != nil && (err != io.EOF || len(line) == 0) {
		return s.broken(err, true)
	}
	if s.status != http.StatusOK || bytes.HasPrefix(line, []byte(`{"error":`)) {
		return s.refusal(line)
	}
	if bytes.HasPrefix(line, []byte(`{"result":`)) {
		response = &struct{ Result any }{response}
	}
	if err := json.Unmarshal(line, response); err != nil {
		return s.broken(err, true)
	}
	s.member.responses.Add(1)
	return nil
}

func (s *stream) refusal(line []byte) *Error {
	type status struct {
		Code            Code
		StreamCode      Code `json:"grpc_code"`
		Message         string
		MayHaveHappened *bool `json:"may_have_happened"`
	}
	var found status
	var target any = &found
	if s.status == http.StatusOK { // The error ends a stream.
		target = &struct{ Error any }{&found}
	}
	parsed := json.Unmarshal(line, target) == nil
	code := found.Code + found.StreamCode
	if !parsed || code < CodeCanceled || code > CodeUnauthenticated { // A proxy's JSON may have an HTTP status as its code.
		message := fmt.Sprintf("%s: HTTP %d %.200q", s.member.url, s.status, line)
		if s.status/100 == 4 {
			return &Error{Code: CodeInvalidArgument, Message: message, MayHaveHappened: !refusalStatuses[s.status]}
		}
		return &Error{Code: CodeUnavailable, Message: message, MayHaveHappened: true}
	}
	s.member.responses.Add(1)
	err := newError(code, found.Message)
	switch err.Code {
	case CodeCanceled, CodeUnknown, CodeDeadlineExceeded, CodeInternal, CodeUnavailable:
		err.MayHaveHappened = found.MayHaveHappened == nil || *found.MayHaveHappened
	}
	return err
}

func (s *stream) broken(cause error, sent bool) *Error {
	if s.silent.Load() {
		return &Error{Code: CodeUnavailable, Message: s.member.url + " does not answer", MayHaveHappened: sent}
	}
	message := s.member.url + ": " + cause.Error()
	return &Error{Code: CodeUnavailable, Message: message, MayHaveHappened: sent, cause: cause}
}

func (s *stream) close() {
	s.body.Close()
	s.cancel()
}

// sleep returns false if ctx is done or the client is closed before the time has passed.
func (c *Client) sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	case <-c.lifetime(ctx).Done():
		return false
	}
}

// lifetime returns a context that is done once Close must cancel the request.
func (c *Client) lifetime(request context.Context) context.Context {
	if request.Value(outlivesClient{}) != nil {
		return context.Background()
	}
	return c.closed
}
