package quorate

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"regexp"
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
	// Rollback rolls the branch back, whether or not it is prepared. It returns ErrPartialRollback if the branch has
	// ended, but changes may remain.
	Rollback(ctx context.Context) error
	// Abandon closes the connection, and so leaves the branch to recovery.
	Abandon()
}

// PostgreSQL lets a connection to PostgreSQL take part in a Tx. The connection must not be in a transaction, and the
// server needs max_prepared_transactions above 0.
func PostgreSQL(conn *sql.Conn) Database { return &postgreSQL{sqlConnection: sqlConnection{conn}} }

// MariaDB lets a connection to MariaDB or MySQL take part in a Tx.
func MariaDB(conn *sql.Conn) Database { return &mariaDB{sqlConnection: sqlConnection{conn}} }

type sqlConnection struct{ conn *sql.Conn }

func (c sqlConnection) exec(ctx context.Context, format string, arguments ...any) error {
	_, err := c.conn.ExecContext(ctx, fmt.Sprintf(format, arguments...))
	return err
}

// Abandon reports the connection as broken, because Close would return it to its pool with the branch still open.
// That blocks while the program has unclosed rows, and then finishes in the background.
func (c sqlConnection) Abandon() {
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

// rollbackResult reports remaining changes even if the rollback has failed.
func (c sqlConnection) rollbackResult(partial bool, err error) error {
	if !partial {
		return err
	}
	if err != nil {
		c.Abandon()
	}
	return ErrPartialRollback
}

// postgreSQLStatements returns the statements for the start of a branch, and those for its end. The query runs before
// the transaction, whose snapshot it would take.
//   - The first lower the session's timeouts. No database can detect a deadlock that spans two of them, so lock waits
//     time out after half of the limit.
//   - The second put the session's role back, because only the role that prepares a branch can end it. Deferred
//     triggers still get the program's role.
const postgreSQLStatements = `
	SELECT string_agg(format('SET LOCAL %s = %s', name,
		least(nullif((extract(epoch FROM current_setting(name)::interval) * 1000)::bigint, 0), most)), '; '),
		format('SET CONSTRAINTS ALL IMMEDIATE; SET role = %L', current_setting('role'))
	FROM (VALUES ('lock_timeout', LIMIT / 2 + 1), ('statement_timeout', LIMIT), ('idle_in_transaction_session_timeout', LIMIT))
		AS timeouts(name, most)`

type postgreSQL struct {
	sqlConnection
	name        string // Quoted for SQL.
	restoreRole string
	prepared    bool
	checked     bool // It is known whether the program has ended the transaction itself.
	ended       bool
}

func (p *postgreSQL) Start(ctx context.Context, branch Branch) error {
	*p = postgreSQL{sqlConnection: p.sqlConnection, name: "'" + strings.ReplaceAll(branch.PostgreSQLName, "'", "''") + "'"}
	var timeouts string
	query := strings.ReplaceAll(postgreSQLStatements, "LIMIT", fmt.Sprint(branch.Limit.Milliseconds()))
	err := p.conn.QueryRowContext(ctx, query).Scan(&timeouts, &p.restoreRole)
	if err == nil {
		err = p.exec(ctx, "BEGIN; %s; SET LOCAL quorate.branch = %s; SET quorate.committed = %[2]s", timeouts, p.name)
	}
	if err != nil {
		p.Abandon()
	}
	return err
}

// check finds out whether the program has ended the transaction. In a failed transaction, it returns an error.
func (p *postgreSQL) check(ctx context.Context) error {
	err := p.conn.QueryRowContext(ctx, "SELECT current_setting('quorate.branch', true) IS DISTINCT FROM "+p.name).Scan(&p.ended)
	p.checked = err == nil
	return err
}

func (p *postgreSQL) Prepare(ctx context.Context) error {
	err := p.check(ctx) // PREPARE TRANSACTION reports no error if the transaction has failed or ended.
	if p.ended {
		return errors.New("the program has ended the transaction itself")
	}
	if err == nil {
		err = p.exec(ctx, "%s; PREPARE TRANSACTION %s", p.restoreRole, p.name)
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
	failed := !p.checked && p.check(ctx) != nil
	err := p.exec(ctx, "ROLLBACK")
	if failed && err == nil { // The failed transaction may be a later one. This setting survives only a commit of ours.
		err = p.conn.QueryRowContext(ctx, "SELECT current_setting('quorate.committed', true) IS NOT DISTINCT FROM "+p.name).Scan(&p.ended)
	}
	return p.rollbackResult(p.ended, err)
}

type mariaDB struct {
	sqlConnection
	xid     string
	ended   bool // XA END has succeeded, so the program has not ended the branch.
	partial bool
}

func (m *mariaDB) Start(ctx context.Context, branch Branch) error {
	*m = mariaDB{sqlConnection: m.sqlConnection, xid: fmt.Sprintf("X'%x',X'%x',%d", branch.XAGlobal, branch.XAQualifier, branch.XAFormat)}
	if err := m.exec(ctx, "XA START %s", m.xid); err != nil {
		return err
	}

	// Recovery cannot end a prepared branch while its connection is open, so wait_timeout closes the connection of a
	// stopped program. The subquery uses a table, which clears earlier warnings.
	seconds := (branch.Limit + time.Second - 1) / time.Second
	err := m.exec(ctx, "SET @quorate_wait = (SELECT @@wait_timeout FROM (SELECT 1) AS one), @quorate_lock = @@lock_wait_timeout, "+
		"@quorate_row = @@innodb_lock_wait_timeout, SESSION wait_timeout = %d, "+
		"SESSION lock_wait_timeout = CAST(LEAST(@@lock_wait_timeout, %[2]d) AS UNSIGNED), "+
		"SESSION innodb_lock_wait_timeout = CAST(LEAST(@@innodb_lock_wait_timeout, %[2]d) AS UNSIGNED)", seconds, (seconds+1)/2)
	if err != nil {
		m.Abandon()
	}
	return err
}

func (m *mariaDB) restoreTimeouts(ctx context.Context) error {
	return m.exec(ctx, "SET SESSION wait_timeout = @quorate_wait, SESSION lock_wait_timeout = @quorate_lock, "+
		"SESSION innodb_lock_wait_timeout = @quorate_row")
}

// readWarnings notices if the last statement has rolled back, as in a deadlock, and left changes in a table without
// transactions. A broken connection shows in the next statement.
func (m *mariaDB) readWarnings(ctx context.Context) {
	const incompleteRollback = 1196
	rows, err := m.conn.QueryContext(ctx, "SHOW WARNINGS")
	for err == nil && rows.Next() {
		var code int
		if rows.Scan(new(string), &code, new(string)) == nil && code == incompleteRollback {
			m.partial = true
		}
	}
}

func (m *mariaDB) Prepare(ctx context.Context) error {
	m.readWarnings(ctx)
	if err := m.exec(ctx, "XA END %s", m.xid); err != nil {
		return err
	}
	m.ended = true
	return m.exec(ctx, "XA PREPARE %s", m.xid)
}

func (m *mariaDB) Commit(ctx context.Context) error {
	if err := m.exec(ctx, "XA COMMIT %s", m.xid); err != nil {
		return err
	}
	return m.restoreTimeouts(ctx)
}

func (m *mariaDB) Rollback(ctx context.Context) error {
	m.readWarnings(ctx)
	if !m.ended {
		_ = m.exec(ctx, "XA END %s", m.xid) // This fails after a deadlock, and the rollback still works.
	}

	switch err := m.exec(ctx, "XA ROLLBACK %s", m.xid); {
	case err == nil:
		m.readWarnings(ctx)
	case branchIsGone.MatchString(err.Error()):
		m.partial = m.partial || !m.ended
	case !strings.Contains(err.Error(), "XA_RB"): // Those errors mean that the server has rolled back.
		return m.rollbackResult(m.partial, err)
	}
	return m.rollbackResult(m.partial, m.restoreTimeouts(ctx))
}

var branchIsGone = regexp.MustCompile("XAER_(NOTA|OUTSIDE|RMFAIL)")
