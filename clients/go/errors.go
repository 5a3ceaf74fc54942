package quorate

import (
	"context"
	"errors"
	"strings"
)

// Code is one of gRPC's status codes, which the server also uses in JSON.
type Code int

// The status codes of an Error.
const (
	CodeCanceled Code = iota + 1
	CodeUnknown
	CodeInvalidArgument
	CodeDeadlineExceeded
	CodeNotFound
	CodeAlreadyExists
	CodePermissionDenied
	CodeResourceExhausted
	CodeFailedPrecondition
	CodeAborted
	CodeOutOfRange
	CodeUnimplemented
	CodeInternal
	CodeUnavailable
	CodeDataLoss
	CodeUnauthenticated
)

// Test for these conditions with errors.Is.
var (
	// ErrOutcomeUnknown means that a write may have taken effect, or still may. After any other error, the request
	// had no effect and never will.
	ErrOutcomeUnknown = errors.New("quorate: the write may have taken effect")
	// ErrUnavailable means that no member answered in time, and that the request had no effect.
	ErrUnavailable = errors.New("quorate: no member answered")
	// ErrNotFound means that a key does not exist, or that an election has no leader.
	ErrNotFound = errors.New("quorate: not found")
	// ErrFenced means that a fencing token is stale, or that a guarded key needs one.
	ErrFenced = errors.New("quorate: fenced")
	// ErrCompacted means that the history that a watch or a scan needs was compacted, or replaced by a restore. Read
	// the keys again, and watch from there.
	ErrCompacted = errors.New("quorate: the history was compacted")
	// ErrLockBusy means that a lock was not granted within the time of WithWait.
	ErrLockBusy = errors.New("quorate: the lock is held")
	// ErrDeadlock means that the request for a lock was chosen to break a deadlock.
	ErrDeadlock = errors.New("quorate: deadlock")
	// ErrLockLost means that a lock was lost before its release, so another client may have held it meanwhile.
	ErrLockLost = errors.New("quorate: the lock was lost")
	// ErrAborted means that a transaction changed nothing, because of a conflict, a stale token or a database.
	ErrAborted = errors.New("quorate: the transaction was aborted")
	// ErrConflict means that a Tx was aborted because a key that it read with Get has changed. Run the whole
	// transaction again. The error also matches ErrAborted.
	ErrConflict = errors.New("quorate: a key that the transaction read has changed")
	// ErrPartialRollback means that a transaction was aborted, but that some of its changes may remain in a database.
	// The error also matches ErrOutcomeUnknown, and never ErrAborted.
	ErrPartialRollback = errors.New("quorate: changes may remain in a database")
	// ErrAlreadyCommitted means that a transaction with this id has committed before.
	ErrAlreadyCommitted = errors.New("quorate: the transaction has committed before")
)

// Error describes a failed request.
type Error struct {
	Code    Code
	Message string
	// MayHaveHappened is true if a write may have taken effect, or still may.
	MayHaveHappened bool

	kind         error // One of the Err variables, or nil.
	cause        error
	reason       string // Distinguishes refusals that have the same code.
	proxyFailure bool   // A proxy has given up, as after a timeout, so the request itself may be valid.
}

func (e *Error) Error() string {
	text := "quorate: " + strings.TrimPrefix(e.Message, "quorate: ")
	if e.MayHaveHappened && e.kind != ErrPartialRollback {
		text += " (it is unknown whether the request took effect)"
	}
	return text
}

// Unwrap returns the error of the context, the network or the database that caused e, if any.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target is the Err variable that describes e.
func (e *Error) Is(target error) bool {
	switch {
	case e.MayHaveHappened:
		return target == ErrOutcomeUnknown || target == ErrPartialRollback && e.kind == target
	case e.kind != nil:
		return target == e.kind || target == ErrAborted && e.kind == ErrConflict
	case e.unanswered():
		return target == ErrUnavailable
	default:
		return target == ErrFenced && e.Code == CodeFailedPrecondition && e.reason == reasonFenced
	}
}

func newError(code Code, message string) *Error { return &Error{Code: code, Message: message} }

// as returns a copy of e that matches kind.
func (e Error) as(kind error) *Error {
	e.kind = kind
	return &e
}

// orNil converts e to the error interface, in which a nil pointer would not equal nil.
func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

func (e *Error) unanswered() bool { return e.Code == CodeUnavailable || e.Code == CodeDeadlineExceeded }

// permanent reports whether e is a refusal, as the table in the README of the libraries defines it.
func (e *Error) permanent() bool {
	return e.Code == CodeInvalidArgument && !e.proxyFailure || e.Code == CodePermissionDenied || e.Code == CodeUnauthenticated ||
		e.reason == reasonFenced
}

const reasonFenced, reasonStaleLogin = "FENCED", "STALE_LOGIN"

// interruption returns an error if ctx is done or the client is closed.
func (c *Client) interruption(ctx context.Context) *Error {
	switch err := ctx.Err(); {
	case c.closed.Err() != nil || err == context.Canceled && c.closing.Err() != nil:
		return &Error{Code: CodeCanceled, Message: "the client is closed", cause: context.Canceled}
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		if failure := c.pool.dialFailure.Load(); failure != nil {
			return &Error{Code: CodeDeadlineExceeded, Message: "timed out: " + failure.Message, cause: err}
		}
		return &Error{Code: CodeDeadlineExceeded, Message: err.Error(), cause: err}
	default:
		return &Error{Code: CodeCanceled, Message: err.Error(), cause: err}
	}
}
