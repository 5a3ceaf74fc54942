package quorate

// A Tx uses two-phase commit. The decision is one transaction of the store, so it is made once however often it is
// sent. After every branch is prepared, only the recorded decision may end a branch. If the program dies, recovery
// (quorate serve --databases) reads the decision and ends the branches.

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Outcome is the recorded result of a Tx.
type Outcome string

// The outcomes of a Tx. Undecided also means that the store has no record of the transaction.
const (
	Committed Outcome = "COMMIT"
	Aborted   Outcome = "ABORT"
	Undecided Outcome = ""
)

// TxOptions configures Begin.
type TxOptions struct {
	// ID is milliseconds since 1970, a dash, and 1 to 22 letters or digits. An id commits at most once, and then
	// Begin fails with ErrAlreadyCommitted. By default, the client generates one.
	ID string
	// Limit is the time after which recovery may abort the transaction. The default is 30 seconds.
	Limit time.Duration
	// RecoversItself lets Begin succeed even if no recovery was ever set up for a database. The program must then end
	// the prepared branches that a crash leaves there, as OutcomeOf says.
	RecoversItself bool
}

// Tx is a transaction over SQL databases and keys. It is not safe for concurrent use.
type Tx struct {
	client    *Client
	id        string
	attempt   int
	start     time.Time
	limit     time.Duration
	databases map[string]Database // Those whose branch has started.
	compares  []object            // Those of Expect and Fence.
	reads     map[string]KeyValue // The results of Get. A missing key has the mod revision zero.
	writes    writeSet
	pending   []string
	partial   []string // The databases in which changes may have survived the rollback.
	ended     bool
}

type decision struct {
	Outcome        Outcome
	ComparesFailed bool `json:"compares_failed"`
}

func (d decision) outcome() Outcome {
	if d.Outcome == Committed || d.Outcome == Aborted {
		return d.Outcome
	}
	return Undecided
}

// Begin starts a transaction in each database. The names are those of recovery's configuration, and options may be
// nil. Then run statements on the connections, but do not commit or roll back there.
func (c *Client) Begin(ctx context.Context, databases map[string]Database, options *TxOptions) (*Tx, error) {
	for _, name := range sortedKeys(databases) {
		if err := c.checkRecovery(ctx, recoveryCheck{name, options != nil && options.RecoversItself}); err != nil {
			return nil, err
		}
	}

	tx := &Tx{client: c, id: newTransactionID(), start: time.Now(), limit: defaultTransactionLimit,
		databases: map[string]Database{}, reads: map[string]KeyValue{}, writes: writeSet{}}
	ownID := options != nil && options.ID != ""
	if ownID {
		tx.id = options.ID
	}
	if options != nil && options.Limit != 0 {
		tx.limit = longer(options.Limit, time.Millisecond)
	}
	var begun struct {
		Outcome  Outcome
		Attempt  int
		Branches []struct {
			Branch
			Database string
		}
	}
	body := object{"id": tx.id, "databases": sortedKeys(databases), "limit_ms": tx.limit.Milliseconds(), "retry": ownID}
	if err := c.call(ctx, repeatable, "dtx/begin", body, &begun); err != nil {
		return nil, err
	}
	if begun.Outcome == Committed {
		return nil, newError(CodeAlreadyExists, "transaction "+tx.id+" has committed before").as(ErrAlreadyCommitted)
	}
	tx.attempt = begun.Attempt
	ctx, cancel := context.WithTimeout(ctx, tx.limit)
	defer cancel()
	for _, branch := range begun.Branches {
		branch.Limit = tx.limit
		if err := databases[branch.Database].Start(ctx, branch.Branch); err != nil {
			return nil, tx.fail(branch.Database, err)
		}
		tx.databases[branch.Database] = databases[branch.Database]
	}
	return tx, nil
}

// OutcomeOf returns the outcome of a Tx. The store keeps outcomes for a day.
func (c *Client) OutcomeOf(ctx context.Context, id string) (Outcome, error) {
	var found decision
	err := c.call(ctx, repeatable, "dtx/get", object{"id": id}, &found)
	return found.outcome(), err.orNil()
}

// ID returns the id to pass to OutcomeOf.
func (tx *Tx) ID() string { return tx.id }

// Pending returns the databases that did not confirm the end of their branch. Their connections are closed, and
// recovery ends the branches.
func (tx *Tx) Pending() []string { return tx.pending }

// Get returns a key's value, as the transaction's own writes have left it. If the key does not exist, the error matches
// ErrNotFound. A repeated Get has the same result. If another client changes the key before the commit, Commit fails
// with ErrConflict.
func (tx *Tx) Get(ctx context.Context, key string) ([]byte, error) {
	if tx.ended {
		return nil, sql.ErrTxDone
	}
	if value, written := tx.writes[key]; written {
		if value == nil {
			return nil, keyNotFound(key)
		}
		return copyOf(value), nil
	}

	item, known := tx.reads[key]
	if !known {
		var err error
		if item, err = tx.client.Get(ctx, key); err != nil && !errors.Is(err, ErrNotFound) {
			return nil, err
		}
		tx.reads[key] = item
	}
	if item.ModRevision == 0 {
		return nil, keyNotFound(key)
	}
	return copyOf(item.Value), nil
}

// Put writes a key at the commit.
func (tx *Tx) Put(key string, value []byte) { tx.writes[key] = copyOf(value) }

// Delete deletes a key at the commit.
func (tx *Tx) Delete(key string) { tx.writes[key] = nil }

// Expect aborts the transaction unless the key has this mod revision at the commit. Zero means that the key must not
// exist.
func (tx *Tx) Expect(key string, modRevision int64) {
	tx.compares = append(tx.compares, hasRevision(key, modRevision))
}

// Fence aborts the transaction unless token holds its lock at the commit.
func (tx *Tx) Fence(token Token) {
	if token.Number == 0 { // A revision of zero would match a free lock.
		token.Number = -1
	}
	tx.Expect("\x00quorate/fence/"+token.Lock, token.Number)
}

// Commit commits all databases and keys. Its error matches ErrAborted if nothing has changed, ErrPartialRollback if
// changes may have survived an abort, and otherwise ErrOutcomeUnknown. An abort that is worth a retry also matches
// ErrConflict. After the transaction has ended, Commit returns sql.ErrTxDone.
func (tx *Tx) Commit(ctx context.Context) error {
	if tx.ended {
		return sql.ErrTxDone
	}
	// By twice the limit, recovery has aborted an undecided transaction, and a working store would report that.
	ctx, cancel := context.WithTimeout(ctx, longer(2*tx.limit-time.Since(tx.start), tx.client.timeout))
	defer cancel()
	for _, name := range sortedKeys(tx.databases) {
		if err := tx.prepare(ctx, tx.databases[name]); err != nil {
			return tx.fail(name, err)
		}
	}
	tx.ended = true // From here on, Rollback must not touch the branches.
	var decided decision
	body := object{"id": tx.id, "attempt": tx.attempt, "compare": tx.allCompares(), "success": tx.writes.operations()}
	reason := "another client decided it"
	if err := tx.client.call(ctx, deduplicated, "dtx/decide", body, &decided); err != nil {
		decided, reason = tx.abort(context.Background(), err.Message), err.Message
	} else if decided.ComparesFailed {
		reason = "a key has changed, or a token is stale"
	}
	tx.endBranches(context.Background(), decided.outcome()) // Even if ctx is done, the rows must be unlocked.
	switch decided.outcome() {
	case Committed:
		return nil
	case Aborted:
		if decided.ComparesFailed && len(tx.partial) == 0 && tx.failedOnReads(ctx) {
			return tx.aborted("a key that it read has changed", nil).as(ErrConflict)
		}
		return tx.aborted(reason, nil)
	default:
		return &Error{Code: CodeUnavailable, Message: "transaction " + tx.id + ": " + reason, MayHaveHappened: true}
	}
}

func (tx *Tx) allCompares() []object {
	compares := append([]object{}, tx.compares...)
	for _, key := range sortedKeys(tx.reads) {
		compares = append(compares, hasRevision(key, tx.reads[key].ModRevision))
	}
	return compares
}

// failedOnReads reports whether the keys of Get explain why the compares have failed. The decision does not name the
// compare. A stale token must not count as a conflict, because the caller would retry forever.
func (tx *Tx) failedOnReads(ctx context.Context) bool {
	if len(tx.reads) == 0 || len(tx.compares) == 0 {
		return len(tx.reads) > 0
	}

	// If the check fails, the caller's retry repeats it.
	var others writeResponse
	err := tx.client.doWithin(ctx, tx.client.timeout, tx.client.newRequest(repeatable, "kv/txn", object{"compare": tx.compares}), &others)
	return err != nil && !err.permanent() || others.Succeeded
}

// prepare does not let ctx interrupt the database. The driver would close the connection, and the branch could stay
// prepared, with its rows locked until recovery finds it.
func (tx *Tx) prepare(ctx context.Context, database Database) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(context.Background(), tx.limit)
	defer cancel()
	if err := database.Prepare(limited); err != nil {
		return err
	}
	return ctx.Err()
}

// Rollback aborts the transaction. It does nothing if the transaction has ended, so it is safe to defer. It can only
// log a partial rollback, whereas RollbackContext returns it.
func (tx *Tx) Rollback() { tx.client.logFailure("rollback", tx.RollbackContext(context.Background())) }

// RollbackContext is like Rollback. If changes may remain, its error matches ErrPartialRollback. If ctx ends first, it
// returns the error of ctx, and closes the remaining connections, which rolls them back without that check.
func (tx *Tx) RollbackContext(ctx context.Context) error {
	if tx.ended {
		return nil
	}
	tx.rollback(ctx, "")
	if len(tx.partial) > 0 {
		return tx.aborted("the program rolled it back", nil)
	}
	return ctx.Err()
}

func (tx *Tx) rollback(ctx context.Context, reason string) {
	// No commit was requested, so the branches may be rolled back even if the store is unreachable.
	tx.endBranches(ctx, Aborted)
	tx.abort(ctx, reason)
}

func (tx *Tx) fail(database string, cause error) error {
	reason := database + ": " + cause.Error()
	tx.rollback(context.Background(), reason)
	return tx.aborted(reason, cause)
}

func (tx *Tx) aborted(reason string, cause error) *Error {
	message := fmt.Sprintf("transaction %s was aborted: %s", tx.id, reason)
	if len(tx.partial) > 0 {
		message += "; changes may remain in " + strings.Join(tx.partial, " and ")
		return &Error{Code: CodeDataLoss, Message: message, MayHaveHappened: true, kind: ErrPartialRollback, cause: cause}
	}
	return &Error{Code: CodeAborted, Message: message, kind: ErrAborted, cause: cause}
}

// abort returns the recorded decision, which is a commit if an earlier request has decided so.
func (tx *Tx) abort(ctx context.Context, reason string) (decided decision) {
	body := object{"id": tx.id, "attempt": tx.attempt, "why": fmt.Sprintf("%.200s", reason)}
	if tx.client.call(ctx, repeatable, "dtx/abort", body, &decided) != nil {
		return decision{}
	}
	return decided
}

func (tx *Tx) endBranches(ctx context.Context, outcome Outcome) {
	tx.ended = true
	for _, name := range sortedKeys(tx.databases) {
		database := tx.databases[name]
		ctx, cancel := context.WithTimeout(ctx, tx.limit)
		err := ErrOutcomeUnknown
		if outcome == Committed {
			err = database.Commit(ctx)
		} else if outcome == Aborted {
			err = database.Rollback(ctx)
		}
		if errors.Is(err, ErrPartialRollback) {
			tx.partial = append(tx.partial, name)
		} else if err != nil {
			tx.pending = append(tx.pending, name)
			database.Abandon()
		}
		cancel()
	}
}
