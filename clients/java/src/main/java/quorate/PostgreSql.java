package quorate;

import java.sql.Connection;
import java.sql.SQLException;

/** Runs a branch with PostgreSQL's prepared transactions. */
final class PostgreSql extends JdbcDatabase {
  private String name; // Quoted for SQL.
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
    prepared = false;
    long limit = branch.limit().toMillis();
    try {
      // No database can detect a deadlock that spans two, so lock waits end after half the limit.
      execute("BEGIN; SET LOCAL lock_timeout = " + (limit / 2 + 1)
          + "; SET LOCAL statement_timeout = " + limit
          + "; SET LOCAL idle_in_transaction_session_timeout = " + limit
          + "; SET LOCAL quorate.branch = " + name);
    } catch (SQLException e) {
      abandon();
      throw e;
    }
  }

  @Override
  public void prepare() throws SQLException {
    // PREPARE TRANSACTION reports no error if the transaction has failed or ended. This does.
    if (!execute("SELECT 1 WHERE current_setting('quorate.branch', true) = " + name)) {
      throw new SQLException("the program has ended the transaction itself");
    }
    execute("PREPARE TRANSACTION " + name);
    prepared = true;
  }

  @Override
  public void commit() throws SQLException {
    execute("COMMIT PREPARED " + name);
  }

  @Override
  public void rollback() throws SQLException {
    execute(prepared ? "ROLLBACK PREPARED " + name : "ROLLBACK");
  }
}
