package quorate;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Objects;

/** The base of the participants that send SQL over the program's own connection. */
abstract class JdbcDatabase implements Database {
  final Connection connection;

  JdbcDatabase(Connection connection) {
    this.connection = Objects.requireNonNull(connection);
  }

  /** Returns whether the statement yields a row. */
  final boolean execute(String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      return statement.execute(sql) && statement.getResultSet().next();
    }
  }

  /** Aborts the connection, because closing it could return it to a pool with the branch open. */
  @Override
  public final void abandon() throws SQLException {
    connection.abort(Runnable::run);
  }
}
