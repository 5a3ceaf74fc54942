package quorate;

import java.sql.Connection;
import java.sql.SQLException;

/** Runs a branch with PostgreSQL's prepared transactions. */
final class PostgreSql extends JdbcDatabase {
  private static final String IN_FAILED_TRANSACTION = "25P02";

  private String name; // Quoted for SQL.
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
    long limit = branch.limit().toMillis();
    try {
      // No database can detect a deadlock that spans two, so lock waits end after half the limit.
      execute("BEGIN; SET LOCAL lock_timeout = " + (limit / 2 + 1)
          + "; SET LOCAL statement_timeout = " + limit
          + "; SET LOCAL idle_in_transaction_session_timeout = " + limit
          + "; SET LOCAL quorate.branch = " + name + "; SET quorate.committed = " + name);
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
    execute("PREPARE TRANSACTION " + name);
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
    execute(prepared ? "ROLLBACK PREPARED " + name : "ROLLBACK");
    // The failed transaction may have been a later one. This setting survives only a commit.
    if (!intact && namesBranch("quorate.committed")) {
      remains = ENDED_BY_PROGRAM;
    }
  }

  private boolean namesBranch(String setting) throws SQLException {
    return execute("SELECT 1 WHERE current_setting('" + setting + "', true) = " + name);
  }
}
