package quorate

// This file has the recipes for service discovery. docs/dev/client-libraries.md explains their rules.

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"sort"
	"sync/atomic"
	"time"
)

const (
	defaultServiceTTL = 10 * time.Second
	listTimeout       = 30 * time.Second
	queryWait         = 10 * time.Second
	querySilenceLimit = 13 * time.Second // A member adds up to a sixteenth to the wait.
	queryTimeout      = 15 * time.Second
	queryPause        = 50 * time.Millisecond // Limits the work for a service that changes all the time.
)

// Service describes the instance that RegisterService adds.
type Service struct {
	Name string
	Port int
	// Address is where others reach the instance. The default is this process's address, as the cluster sees it.
	Address string
	Tags    []string
	Meta    map[string]string
	// TTL is how long the instance stays healthy after this process dies: whole seconds, from 2 s to a day. The default
	// is ten seconds.
	TTL time.Duration
}

// Instance is a healthy instance of a service. Do not modify its Tags or Meta, because all readers share them.
type Instance struct {
	ID      string
	Address string
	Port    int
	Tags    []string
	Meta    map[string]string
}

// consulFor returns the client of the Consul ports, if a recipe for the service can start.
func (c *Client) consulFor(service string) (*Client, error) {
	if c.consul == nil {
		return nil, newError(CodeFailedPrecondition, "services need the cluster's Consul endpoints: use a profile from "+
			"`quorate credentials create NAME --service SERVICE`, or set Config.ConsulEndpoints")
	}
	if service == "" {
		return nil, newError(CodeInvalidArgument, "a service needs a name")
	}
	return c.consul, nil
}

// ServiceRegistration keeps an instance in the catalog while this process lives. It is safe for concurrent use.
type ServiceRegistration struct {
	consul    *Client
	id, path  string
	body      object
	ttl       time.Duration
	status    RecipeStatus
	stop      func() error
	renewedAt atomic.Int64 // When the last successful renewal was sent, by bootTime.
}

// RegisterService adds an instance of a service, and renews it until Close. The instance is restored if it is deleted.
// RegisterService waits until the instance is registered. Afterwards, ctx has no effect.
func (c *Client) RegisterService(ctx context.Context, service Service) (*ServiceRegistration, error) {
	consul, err := c.consulFor(service.Name)
	if err != nil {
		return nil, err
	}
	if service.TTL == 0 {
		service.TTL = defaultServiceTTL
	}
	if err := validateTTL(service.TTL); err != nil {
		return nil, err
	}

	meta := map[string]string{}
	for name, value := range service.Meta {
		meta[name] = value
	}
	r := &ServiceRegistration{consul: consul, id: fmt.Sprintf("%016x", randomNumber()), ttl: service.TTL}
	r.path = "quorate/instance/" + percentEncode(service.Name) + "/" + r.id
	r.body = object{"Address": service.Address, "Port": service.Port, "Tags": append([]string{}, service.Tags...), "Meta": meta,
		"TTL": fmt.Sprintf("%ds", service.TTL/time.Second)}
	if r.stop, err = consul.maintain(ctx, &r.status, r.keepRenewing, r.remove); err != nil {
		return nil, err
	}
	return r, nil
}

// ID returns the instance's random id, which followers see as Instance.ID.
func (r *ServiceRegistration) ID() string { return r.id }

// State returns Working only while the last successful renewal is younger than the TTL.
func (r *ServiceRegistration) State() RecipeState {
	return r.status.stateIf(bootTime()-time.Duration(r.renewedAt.Load()) < r.ttl)
}

// Close removes the instance. If no member answers within the client's timeout, the instance ends with its TTL.
func (r *ServiceRegistration) Close() error { return r.stop() }

func (r *ServiceRegistration) keepRenewing(ctx context.Context, ready func()) *Error {
	for ctx.Err() == nil {
		renewal := r.consul.newConsulRequest(repeatable, http.MethodPut, r.path, r.body)
		renewal.silenceLimit = shorter(r.ttl/6, minSilenceLimit) // Leaves half of the TTL for other members.
		if err := r.consul.doWithin(ctx, r.consul.timeout, renewal, &struct{}{}); err != nil {
			return err
		}

		r.renewedAt.Store(int64(renewal.sentAt))
		ready()
		r.consul.sleep(ctx, renewal.sentAt+r.ttl/3-bootTime())
	}
	return nil
}

func (r *ServiceRegistration) remove() *Error {
	removal := r.consul.newConsulRequest(deduplicated, http.MethodDelete, r.path, nil)
	return r.consul.doWithin(context.Background(), r.consul.timeout, removal, &struct{}{})
}

// ServiceFollower is a local list of the healthy instances of a service. It is safe for concurrent use.
type ServiceFollower struct {
	consul    *Client
	path      string
	onChange  func([]Instance)
	calls     callQueue
	status    RecipeStatus
	stop      func() error
	instances atomic.Pointer[[]Instance]
	reported  *[]Instance // Only the calls in the queue use it.
}

// healthEntry is the part of an item of /v1/health/service that a follower needs.
type healthEntry struct {
	Node    struct{ Address string }
	Service Instance
}

// FollowService waits until it has listed the healthy instances of a service, and then follows them until Close. After
// the start, ctx has no effect. If tag is not empty, only instances with that tag count.
//
// If onChange is not nil, another goroutine calls it with the first list, and then whenever the list differs. If
// onChange is slow, it skips to the newest list.
func (c *Client) FollowService(ctx context.Context, name, tag string, onChange func([]Instance)) (*ServiceFollower, error) {
	consul, err := c.consulFor(name)
	if err != nil {
		return nil, err
	}

	f := &ServiceFollower{consul: consul, path: "health/service/" + percentEncode(name) + "?passing", onChange: onChange}
	if tag != "" {
		f.path += "&tag=" + percentEncode(tag)
	}
	if f.stop, err = consul.maintain(ctx, &f.status, f.follow, func() *Error { return nil }); err != nil {
		return nil, err
	}
	return f, nil
}

// Instances returns the list, sorted by ID. It sends no request. During an outage, it returns the last known list.
func (f *ServiceFollower) Instances() []Instance { return append([]Instance{}, *f.instances.Load()...) }

// State returns Working while the follower hears from a member that has a leader. Noticing a frozen member takes up to
// 15 seconds.
func (f *ServiceFollower) State() RecipeState { return f.status.State() }

// Close stops the updates. It does not wait for a running call of onChange.
func (f *ServiceFollower) Close() error { return f.stop() }

// follow lists the instances, and then waits for changes until a query fails. A failure may hide a restore, after which
// the old index means nothing. So a query is never repeated, and the next call lists again.
func (f *ServiceFollower) follow(ctx context.Context, ready func()) *Error {
	var entries []healthEntry
	list := f.consul.newConsulRequest(repeatable, http.MethodGet, f.path, nil)
	err := f.consul.doWithin(ctx, listTimeout, list, &entries)
	for index := list.index; err == nil; entries, index, err = f.awaitChange(ctx, index) {
		f.update(ctx, entries)
		ready()
		f.consul.sleep(ctx, queryPause)
	}
	return err
}

// awaitChange makes one attempt of a blocking query, and returns the entries and their index.
func (f *ServiceFollower) awaitChange(ctx context.Context, index uint64) ([]healthEntry, uint64, *Error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	query := f.consul.newConsulRequest(longPoll, http.MethodGet, fmt.Sprintf("%s&index=%d&wait=%v", f.path, index, queryWait), nil)
	query.silenceLimit = querySilenceLimit
	var entries []healthEntry
	if err := f.consul.exchange(ctx, nil, query, &entries); err != nil {
		err.MayHaveHappened = false
		return nil, 0, err
	}

	endedEarly := query.index <= index && bootTime()-query.sentAt < queryWait-time.Second
	if endedEarly { // The member is stopping, or a proxy does not let queries block.
		return nil, 0, newError(CodeUnavailable, "a query for the instances ended early")
	}
	return entries, query.index, nil
}

func (f *ServiceFollower) update(ctx context.Context, entries []healthEntry) {
	instances := make([]Instance, len(entries))
	for i, entry := range entries {
		instances[i] = entry.instance()
	}
	sort.SliceStable(instances, func(i, j int) bool { return instances[i].ID < instances[j].ID })
	f.instances.Store(&instances)

	if f.onChange != nil {
		f.calls.add(func() { f.report(ctx) })
	}
}

func (f *ServiceFollower) report(ctx context.Context) {
	newest := f.instances.Load()
	if ctx.Err() == nil && !reflect.DeepEqual(newest, f.reported) {
		f.reported = newest
		f.onChange(append([]Instance{}, *newest...))
	}
}

func (e healthEntry) instance() Instance {
	instance := e.Service
	if instance.Address == "" {
		instance.Address = e.Node.Address
	}
	return instance
}
