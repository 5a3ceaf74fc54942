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
	"log"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

const defaultTimeout = 5 * time.Second

// Config describes how to reach a cluster.
type Config struct {
	// Endpoints lists the members, as "host:2379" or "https://host:2379".
	Endpoints []string
	// Profile names a file from `quorate credentials create`. It supplies TLS. It also supplies the endpoints, Space and
	// ConsulToken unless they are set. Without it and without Endpoints, the variable QUORATE_PROFILE names the file.
	Profile string
	// ConsulEndpoints lists the members' Consul ports, such as "host:8500". RegisterService and FollowService need them.
	ConsulEndpoints []string
	// ConsulToken is the token for those ports, if they have ACLs.
	ConsulToken string
	// Space selects a space. By default, the client uses the one that the endpoints serve.
	Space string
	// User and Password log the client in. Auth tokens are renewed automatically.
	User, Password string
	// Credentials returns the user and the password for each login. If it is set, User and Password are ignored.
	Credentials func(ctx context.Context) (user, password string, err error)
	// TLS holds the CA and the client's certificate. If it is set, endpoints without a scheme use TLS.
	TLS *tls.Config
	// Timeout limits a request whose context has no deadline, including failover. It does not apply to waits for
	// other clients. The default is five seconds.
	Timeout time.Duration
	// Logf gets the failures that no caller can receive. It must not block. The default is log.Printf.
	Logf func(format string, arguments ...any)
	// EndRecipesOnRefusal lets a refusal end Lead, Share, OncePer and Observe also after their start.
	EndRecipesOnRefusal bool
}

// Client is a client of one cluster. It is safe for concurrent use.
type Client struct {
	space                string
	timeout              time.Duration
	endpoints            []string
	tls                  *tls.Config
	logf                 func(format string, arguments ...any)
	endsOnRefusal        bool
	pool                 pool
	consul               *Client         // The client of the Consul ports, or nil.
	consulHeader         http.Header     // Set only in that client.
	closing, closed      context.Context // Done when Close starts, and when it ends.
	startClose, endClose context.CancelFunc
	active               sync.WaitGroup // Counts waiters and recipes.
	recoveryChecks       sync.Map       // Its keys are the values of recoveryCheck that have passed.

	mu       sync.Mutex                             // No other mutex is taken under it.
	logins   map[string]*shared[*login]             // By space.
	sessions map[time.Duration]*shared[*session]    // By TTL.
	releases map[*Lock]*task[struct{}]              // Those that are in flight.
	cancels  map[context.Context]context.CancelFunc // One for each waiter and recipe.
}

// New returns a client. The first request connects.
func New(config Config) (*Client, error) {
	config, err := withProfile(config)
	if err != nil {
		return nil, err
	}
	if len(config.Endpoints) == 0 {
		return nil, newError(CodeInvalidArgument, "a client needs at least one endpoint, or a profile")
	}
	c := &Client{
		space:    config.Space,
		timeout:  config.Timeout,
		tls:      config.TLS.Clone(),
		logins:   map[string]*shared[*login]{},
		sessions: map[time.Duration]*shared[*session]{},
		releases: map[*Lock]*task[struct{}]{},
		cancels:  map[context.Context]context.CancelFunc{},
	}
	c.pool = pool{client: c, generation: 1, dialLimit: minDialLimit}
	if config.TLS != nil {
		c.tls.NextProtos = nil // A configuration that is shared with gRPC may ask for HTTP/2.
	}
	if c.timeout <= 0 {
		c.timeout = defaultTimeout
	}
	for _, endpoint := range config.Endpoints {
		base, err := parseEndpoint(strings.TrimSpace(endpoint), config.TLS != nil)
		if err != nil {
			return nil, err
		}
		c.endpoints = append(c.endpoints, base)
	}
	if config.Credentials != nil {
		c.setUser(c.space, config.Credentials)
	} else if config.User != "" {
		c.setUser(c.space, fixedCredentials(config.User, config.Password))
	}
	c.logf, c.endsOnRefusal = config.Logf, config.EndRecipesOnRefusal
	if c.logf == nil {
		c.logf = log.Printf
	}
	if len(config.ConsulEndpoints) > 0 {
		if c.consul, err = newConsulClient(config); err != nil {
			return nil, err
		}
	}
	c.closing, c.startClose = context.WithCancel(context.Background())
	c.closed, c.endClose = context.WithCancel(context.Background())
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

// Close withdraws waiters, stops the recipes, waits for their functions, and releases their locks and registrations.
// A recipe's function must therefore not call it. Close then cancels open requests and watches. Other locks that are
// still held are lost, and end with their TTL, because their holders may still be running.
func (c *Client) Close() error {
	c.stopRecipes()
	if c.consul != nil {
		c.consul.stopRecipes()
		defer c.consul.Close()
	}

	c.active.Wait()
	ctx, cancel := context.WithTimeout(c.closed, c.timeout)
	defer cancel()
	c.awaitReleases(ctx, func(*Lock) bool { return true })
	c.endClose()
	c.pool.closeIdle()
	return nil
}

// stopRecipes cancels the waiters and the recipes, and refuses new ones.
func (c *Client) stopRecipes() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startClose()
	for _, cancel := range c.cancels {
		cancel()
	}
}

// enter returns a context that Close cancels. Close then waits for the call of leave.
func (c *Client) enter(parent context.Context) (ctx context.Context, leave func()) {
	ctx, cancel := context.WithCancel(parent)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing.Err() != nil {
		cancel()
		return ctx, cancel
	}
	c.active.Add(1)
	c.cancels[ctx] = cancel
	return ctx, func() {
		cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.cancels, ctx)
		c.active.Done()
	}
}
