package quorate;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Objects;
import java.util.Optional;

/** The base of the participants that send SQL over the program's own connection. */
abstract class JdbcDatabase implements Database {
  static final String ENDED_BY_PROGRAM = "the program has ended the transaction itself";

  final Connection connection;
  String remains; // Why a rollback cannot undo everything, or null.

  JdbcDatabase(Connection connection) {
    this.connection = Objects.requireNonNull(connection);
  }

  /** Returns whether the statement yields a row. */
  final boolean execute(String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      return statement.execute(sql) && statement.getResultSet().next();
    }
  }

  @Override
  public final Optional<String> remainingChanges() {
    return Optional.ofNullable(remains);
  }

  /** Aborts the connection, because closing it could return it to a pool with the branch open. */
  @Override
  public final void abandon() throws SQLException {
    connection.abort(Runnable::run);
  }
}
