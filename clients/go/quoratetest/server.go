// Package quoratetest starts a throw-away Quorate server for an application's tests.
package quoratetest

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"quorate.example/quorate"
)

// Server is a cluster of one member, on loopback ports and in a temporary directory.
type Server struct {
	Endpoint string
	// ConsulEndpoint is the port for Config.ConsulEndpoints. It needs no token.
	ConsulEndpoint string
	// Client is connected to the server, and is closed with it.
	Client *quorate.Client

	stop func()
}

// Start is like NewServer, but fails the test on an error, and closes the server when the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	s, err := NewServer()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// NewServer runs $QUORATE_BINARY, or else quorate from the PATH, and waits up to a minute until locks work.
func NewServer() (*Server, error) {
	addresses, err := freeAddresses(2)
	if err != nil {
		return nil, err
	}
	s := &Server{Endpoint: addresses[0], ConsulEndpoint: addresses[1]}
	config := quorate.Config{Endpoints: []string{s.Endpoint}, ConsulEndpoints: []string{s.ConsulEndpoint}}
	if s.Client, err = quorate.New(config); err != nil {
		return nil, err
	}
	directory, err := os.MkdirTemp("", "quorate-")
	if err != nil {
		return nil, err
	}
	running, kill := context.WithCancel(context.Background())
	var output bytes.Buffer
	command := s.serveCommand(running, directory)
	command.Stdout, command.Stderr = &output, &output
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		fmt.Fprint(&output, command.Run())
		kill()
		os.RemoveAll(directory)
	}()
	s.stop = func() {
		kill()
		<-exited
	}
	ctx, cancel := context.WithTimeout(running, time.Minute)
	defer cancel()
	if err := s.Client.NewMutex("quoratetest").Do(ctx, func(context.Context, quorate.Token) error { return nil }); err != nil {
		s.Close()
		return nil, fmt.Errorf("quoratetest: the server did not start (%w): %s", err, &output)
	}
	return s, nil
}

// Close stops the server, and deletes its data.
func (s *Server) Close() {
	s.Client.Close()
	s.stop()
}

// freeAddresses keeps each port open until it has all of them, so that they differ.
func freeAddresses(count int) (addresses []string, _ error) {
	for len(addresses) < count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}

func (s *Server) serveCommand(ctx context.Context, directory string) *exec.Cmd {
	binary := os.Getenv("QUORATE_BINARY")
	if binary == "" {
		binary = "quorate"
	}
	command := exec.CommandContext(ctx, binary, "serve", "--data-dir", directory, "--listen-etcd", s.Endpoint, "--listen-consul", s.ConsulEndpoint)
	command.Env = []string{} // Settings for a real cluster must not reach this server.
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "QUORATE_") && !strings.HasPrefix(variable, "ETCD_") {
			command.Env = append(command.Env, variable)
		}
	}
	return command
}
