package quorate

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Branch names one database's share of a transaction.
type Branch struct {
	XAFormat       int    `json:"xa_format"`
	XAGlobal       string `json:"xa_global"`
	XAQualifier    string `json:"xa_qualifier"`
	PostgreSQLName string `json:"postgresql_name"`
	// Limit is the transaction's time limit.
	Limit time.Duration `json:"-"`
}

// Database is a participant in two-phase commit. PostgreSQL and MariaDB return implementations.
type Database interface {
	// Start starts the branch. If it fails, it leaves no transaction open.
	Start(ctx context.Context, branch Branch) error
	// Prepare makes sure that the branch can be committed, even if the program or the database crashes.
	Prepare(ctx context.Context) error
	// Commit commits the prepared branch.
	Commit(ctx context.Context) error
	// Rollback rolls the branch back, whether or not it is prepared.
	Rollback(ctx context.Context) error
	// Abandon closes the connection, and so leaves the branch to recovery.
	Abandon()
}

// PostgreSQL lets a connection to PostgreSQL take part in a Tx. The connection must not be in a transaction, and the
// server needs max_prepared_transactions above 0.
func PostgreSQL(conn *sql.Conn) Database { return &postgreSQL{connection: connection{conn}} }

// MariaDB lets a connection to MariaDB take part in a Tx.
func MariaDB(conn *sql.Conn) Database { return &mariaDB{connection: connection{conn}} }

type connection struct{ conn *sql.Conn }

func (c connection) exec(ctx context.Context, format string, arguments ...any) error {
	_, err := c.conn.ExecContext(ctx, fmt.Sprintf(format, arguments...))
	return err
}

// Abandon reports the connection as broken, because Close would return it to its pool with the branch still open.
// That blocks while the program has unclosed rows, and then finishes in the background.
func (c connection) Abandon() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = c.conn.Raw(func(any) error { return driver.ErrBadConn })
	}()
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}

type postgreSQL struct {
	connection
	name     string // Quoted for SQL.
	prepared bool
}

func (p *postgreSQL) Start(ctx context.Context, branch Branch) error {
	p.name, p.prepared = "'"+strings.ReplaceAll(branch.PostgreSQLName, "'", "''")+"'", false
	limit := branch.Limit.Milliseconds()
	// No database can detect a deadlock that spans two of them, so lock waits time out after half of the limit.
	err := p.exec(ctx, "BEGIN; SET LOCAL lock_timeout = %d; SET LOCAL statement_timeout = %d; "+
		"SET LOCAL idle_in_transaction_session_timeout = %d; SET LOCAL quorate.branch = %s", limit/2+1, limit, limit, p.name)
	if err != nil {
		p.Abandon()
	}
	return err
}

func (p *postgreSQL) Prepare(ctx context.Context) error {
	// PREPARE TRANSACTION reports no error if the transaction has failed or ended. This query detects both.
	err := p.conn.QueryRowContext(ctx, "SELECT 1 WHERE current_setting('quorate.branch', true) = "+p.name).Scan(new(int))
	if errors.Is(err, sql.ErrNoRows) {
		return errors.New("the program has ended the transaction itself")
	}
	if err == nil {
		err = p.exec(ctx, "PREPARE TRANSACTION %s", p.name)
	}
	p.prepared = err == nil
	return err
}

func (p *postgreSQL) Commit(ctx context.Context) error {
	return p.exec(ctx, "COMMIT PREPARED %s", p.name)
}

func (p *postgreSQL) Rollback(ctx context.Context) error {
	if p.prepared {
		return p.exec(ctx, "ROLLBACK PREPARED %s", p.name)
	}
	return p.exec(ctx, "ROLLBACK")
}

const restoreMariaDBTimeouts = "SET SESSION wait_timeout = @quorate_wait, SESSION lock_wait_timeout = @quorate_lock, " +
	"SESSION innodb_lock_wait_timeout = @quorate_row"

type mariaDB struct {
	connection
	xid string
}

func (m *mariaDB) run(ctx context.Context, format string, arguments ...any) error {
	return m.exec(ctx, "BEGIN NOT ATOMIC "+format+"; END", arguments...)
}

func (m *mariaDB) Start(ctx context.Context, branch Branch) error {
	m.xid = fmt.Sprintf("X'%x',X'%x',%d", branch.XAGlobal, branch.XAQualifier, branch.XAFormat)
	seconds := (branch.Limit + time.Second - 1) / time.Second
	// Recovery cannot end a prepared branch while its connection is open, so wait_timeout closes the connection of a
	// stopped program.
	return m.run(ctx, "XA START %s; SET @quorate_wait = @@wait_timeout, @quorate_lock = @@lock_wait_timeout, "+
		"@quorate_row = @@innodb_lock_wait_timeout, SESSION wait_timeout = %d, SESSION lock_wait_timeout = %[3]d, "+
		"SESSION innodb_lock_wait_timeout = %[3]d", m.xid, seconds, (seconds+1)/2)
}

func (m *mariaDB) Prepare(ctx context.Context) error {
	return m.run(ctx, "XA END %[1]s; XA PREPARE %[1]s", m.xid)
}

func (m *mariaDB) Commit(ctx context.Context) error {
	return m.run(ctx, restoreMariaDBTimeouts+"; XA COMMIT %s", m.xid)
}

func (m *mariaDB) Rollback(ctx context.Context) error {
	// The handler ignores errors, so that the rollback works in every XA state.
	return m.run(ctx, "DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; "+restoreMariaDBTimeouts+
		"; XA END %[1]s; XA ROLLBACK %[1]s", m.xid)
}
