// Package quorate provides fenced locks, elections and transactions for the Quorate coordination server.
//
//	lock, err := client.Lock(ctx, "billing")
//	if err != nil {
//		return err
//	}
//	defer lock.Release()
//	_, err = client.Put(lock.Context(), "billing/total", []byte("12"), lock.Token())
//
// A failed request returns an *Error. A write is sent again only if that cannot apply it twice. Otherwise its error
// matches ErrOutcomeUnknown.
package quorate

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultTimeout     = 5 * time.Second
	connectTimeout     = 2 * time.Second
	maxIdleConnections = 256
)

// Config describes how to reach a cluster.
type Config struct {
	// Endpoints lists the members, as "host:2379" or "https://host:2379".
	Endpoints []string
	// Space selects a space. By default, the client uses the one that the endpoints serve.
	Space string
	// User and Password log the client in. Auth tokens are renewed automatically.
	User, Password string
	// TLS holds the CA and the client's certificate. If it is set, endpoints without a scheme use TLS.
	TLS *tls.Config
	// Timeout limits a request whose context has no deadline, including failover. It does not apply to waits for
	// other clients. The default is five seconds.
	Timeout time.Duration
}

// Client is a client of one cluster. It is safe for concurrent use.
type Client struct {
	space     string
	timeout   time.Duration
	transport *http.Transport
	members   []*member
	current   atomic.Pointer[member]
	sessions  sessionPool
	closed    context.Context // Done after Close.
	close     context.CancelFunc

	mu     sync.Mutex
	logins map[string]login // By space.
}

// New returns a client. The first request connects.
func New(config Config) (*Client, error) {
	if len(config.Endpoints) == 0 {
		return nil, newError(CodeInvalidArgument, "a client needs at least one endpoint")
	}
	c := &Client{
		space:   config.Space,
		timeout: config.Timeout,
		logins:  map[string]login{},
		transport: &http.Transport{
			DialContext:         (&net.Dialer{Timeout: connectTimeout}).DialContext,
			TLSClientConfig:     config.TLS.Clone(),
			TLSHandshakeTimeout: connectTimeout,
			MaxIdleConnsPerHost: maxIdleConnections,
			IdleConnTimeout:     time.Minute,
			DisableCompression:  true,
		},
	}
	if config.TLS != nil {
		c.transport.TLSClientConfig.NextProtos = nil // A configuration that is shared with gRPC may ask for HTTP/2.
	}
	if c.timeout <= 0 {
		c.timeout = defaultTimeout
	}
	for _, endpoint := range config.Endpoints {
		base, err := parseEndpoint(strings.TrimSpace(endpoint), config.TLS != nil)
		if err != nil {
			return nil, err
		}
		c.members = append(c.members, &member{index: len(c.members), url: base})
	}
	c.current.Store(c.members[0])
	if config.User != "" {
		c.logins[c.space] = login{user: config.User, password: config.Password}
	}
	c.closed, c.close = context.WithCancel(context.Background())
	return c, nil
}

func parseEndpoint(endpoint string, useTLS bool) (string, error) {
	text := endpoint
	if !strings.Contains(text, "://") {
		text = "http://" + endpoint
		if useTLS {
			text = "https://" + endpoint
		}
	}
	u, err := url.Parse(text)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "" || u.Port() == "" ||
		strings.Contains(u.Host, ",") || strings.Trim(u.Path, "/") != "" {
		message := fmt.Sprintf("%q is not an endpoint such as host:2379 or https://host:2379", endpoint)
		return "", newError(CodeInvalidArgument, message)
	}
	return u.Scheme + "://" + u.Host, nil
}

// Close cancels open requests and watches. Locks that are still held are lost, and end with their TTL.
func (c *Client) Close() error {
	c.close()
	c.transport.CloseIdleConnections()
	return nil
}
