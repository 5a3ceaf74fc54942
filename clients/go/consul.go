package quorate

// This file adapts requests to the members' Consul ports, which serve the catalog of services. Those ports have a
// Client of their own, so they share the code for connections, failover and recipes, but none of its state.

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
)

const (
	consulProbePath = "health/checks/consul" // This read needs a majority, and its answer is short.
	maxErrorBytes   = 1024
)

// The statuses with which a Consul port refuses a request. It redirects a path that has a name such as "..".
var consulCodes = map[int]Code{
	301: CodeInvalidArgument, 400: CodeInvalidArgument, 401: CodeUnauthenticated, 403: CodePermissionDenied, 429: CodeResourceExhausted,
}

func newConsulClient(config Config) (*Client, error) {
	if strings.IndexFunc(config.ConsulToken, func(r rune) bool { return r < ' ' || r > '~' }) >= 0 {
		return nil, newError(CodeInvalidArgument, "a Consul token has only printable ASCII characters")
	}
	c, err := New(Config{Endpoints: config.ConsulEndpoints, TLS: config.TLS, Timeout: config.Timeout, Logf: config.Logf})
	if err != nil {
		return nil, err
	}

	c.consulHeader = http.Header{"Accept-Encoding": {"gzip"}}
	if config.ConsulToken != "" {
		c.consulHeader.Set("X-Consul-Token", config.ConsulToken)
	}
	return c, nil
}

func (c *Client) speaksConsul() bool { return c.consulHeader != nil }

func (c *Client) newConsulRequest(e effect, method, path string, body object) *request {
	r := c.newRequest(e, path, body)
	r.method = method
	return r
}

// receiveConsul decodes the whole body into response, and stores the answer's index in the request.
func (s *stream) receiveConsul(response any) *Error {
	var body io.Reader = s
	if s.header.Get("Content-Encoding") == "gzip" {
		unzipped, err := gzip.NewReader(body)
		if err != nil {
			return s.broken(err, true)
		}
		body = unzipped
	}
	if s.status != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(body, maxErrorBytes)) // The status is enough to classify the failure.
		return s.consulRefusal(text)
	}

	if err := json.NewDecoder(body).Decode(response); err != nil {
		return s.broken(err, true)
	}
	s.request.index, _ = strconv.ParseUint(s.header.Get("X-Consul-Index"), 10, 64) // Only reads have an index.
	return nil
}

func (s *stream) consulRefusal(text []byte) *Error {
	err := s.httpError(text)
	if code, known := consulCodes[s.status]; known {
		return newError(code, err.Message)
	}
	if err.Code == CodeUnavailable {
		s.client.pool.failOver(s.conn)
	}
	return err
}
