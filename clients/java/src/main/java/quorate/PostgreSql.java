package quorate;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Runs a branch with PostgreSQL's prepared transactions. */
class PostgreSql extends JdbcDatabase {
  private static final String IN_FAILED_TRANSACTION = "25P02";
  // Returns the statements for the start of a branch, and those for its end. The query runs before
  // the transaction, whose snapshot it would take.
  // - The first lower the session's timeouts. No database can detect a deadlock that spans two, so
  //   lock waits end after half the limit.
  // - The second put the session's role back, because only the role that prepares a branch can end
  //   it. Deferred triggers still get the program's role.
  private static final String STATEMENTS = """
      SELECT string_agg(format('SET LOCAL %s = %s', name, least(nullif(
          (extract(epoch FROM current_setting(name)::interval) * 1000)::bigint, 0), most)), '; '),
          format('SET CONSTRAINTS ALL IMMEDIATE; SET role = %L', current_setting('role'))
      FROM (VALUES ('lock_timeout', LIMIT / 2 + 1), ('statement_timeout', LIMIT),
          ('idle_in_transaction_session_timeout', LIMIT)) AS timeouts(name, most)""";

  private String name; // Quoted for SQL.
  private String lowerTimeouts;
  private String restoreRole;
  private boolean intact; // The program has left the transaction open until its preparation.
  private boolean prepared;

  PostgreSql(Connection connection) {
    super(connection);
  }

  @Override
  public void start(Branch branch) throws SQLException {
    // Otherwise the driver would send BEGIN, and COMMIT PREPARED cannot run inside a transaction.
    if (!connection.getAutoCommit()) {
      throw new SQLException("the connection must be in auto-commit mode");
    }
    name = "'" + branch.postgreSqlName().replace("'", "''") + "'";
    intact = false;
    prepared = false;
    remains = null;

    try {
      readStatements(branch);
      begin(branch, lowerTimeouts + "; SET LOCAL quorate.branch = " + name
          + "; SET quorate.committed = " + name);
    } catch (SQLException e) {
      abandon();
      throw e;
    }
  }

  @Override
  public void prepare() throws SQLException {
    // PREPARE TRANSACTION reports no error if the transaction has failed or ended. This does.
    if (!namesBranch("quorate.branch")) {
      remains = ENDED_BY_PROGRAM;
      throw new SQLException(remains);
    }
    intact = true;
    execute(restoreRole);
    sendPrepare();
    prepared = true;
  }

  @Override
  public void commit() throws SQLException {
    execute("COMMIT PREPARED " + name);
  }

  @Override
  public void rollback() throws SQLException {
    try {
      if (!intact && !namesBranch("quorate.branch")) {
        remains = ENDED_BY_PROGRAM;
      }
    } catch (SQLException e) {
      if (!IN_FAILED_TRANSACTION.equals(e.getSQLState())) {
        throw e;
      }
    }
    sendRollback(prepared);
    // The failed transaction may have been a later one. This setting survives only a commit.
    if (!intact && namesBranch("quorate.committed")) {
      remains = ENDED_BY_PROGRAM;
    }
  }

  /** Begins the transaction, and runs the statements in it. */
  void begin(Branch branch, String statements) throws SQLException {
    execute("BEGIN; " + statements);
  }

  void sendPrepare() throws SQLException {
    execute("PREPARE TRANSACTION " + name);
  }

  void sendRollback(boolean isPrepared) throws SQLException {
    execute(isPrepared ? "ROLLBACK PREPARED " + name : "ROLLBACK");
  }

  private void readStatements(Branch branch) throws SQLException {
    String query = STATEMENTS.replace("LIMIT", String.valueOf(branch.limit().toMillis()));
    try (Statement statement = connection.createStatement();
        ResultSet row = statement.executeQuery(query)) {
      row.next();
      lowerTimeouts = row.getString(1);
      restoreRole = row.getString(2);
    }
  }

  private boolean namesBranch(String setting) throws SQLException {
    return execute("SELECT 1 WHERE current_setting('" + setting + "', true) = " + name);
  }
}
