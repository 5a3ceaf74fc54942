package quorate;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Optional;
import javax.transaction.xa.XAResource;

/** A participant in a {@link Transaction}. */
public interface Database {
  /** Names one database's share of a transaction, and gives the transaction's time limit. */
  record Branch(
      int xaFormat, String xaGlobal, String xaQualifier, String postgreSqlName, Duration limit) {}

  /**
   * Returns a participant for a connection to PostgreSQL, which must be in auto-commit mode. The
   * server needs {@code max_prepared_transactions} above 0.
   */
  static Database postgreSql(Connection connection) {
    return new PostgreSql(connection);
  }

  /**
   * Returns a participant for the resource and the connection of an {@link javax.sql.XAConnection},
   * which must be in auto-commit mode. The driver then refuses the program's own commit and rollback.
   */
  static Database xa(XAResource resource, Connection connection) throws SQLException {
    // MariaDB and MySQL refuse those themselves, and their resources send the same statements.
    Database plain = of(connection);
    return plain instanceof PostgreSql ? new PostgreSqlXa(resource, connection) : plain;
  }

  /** Returns the participant for the kind of database that the connection leads to. */
  static Database of(Connection connection) throws SQLException {
    String product = connection.getMetaData().getDatabaseProductName();
    return switch (product) {
      case "PostgreSQL" -> postgreSql(connection);
      case "MariaDB", "MySQL" -> mariaDb(connection);
      default -> throw new SQLException(product + " cannot take part in a transaction");
    };
  }

  /** Returns a participant for a connection to MariaDB or MySQL. */
  static Database mariaDb(Connection connection) {
    return new MariaDb(connection);
  }

  /** Starts the branch. If this fails, it leaves no transaction open. */
  void start(Branch branch) throws SQLException;

  /** Makes sure that the branch can be committed, even if the program or the database crashes. */
  void prepare() throws SQLException;

  /** Commits the prepared branch. */
  void commit() throws SQLException;

  /** Rolls the branch back, whether or not it is prepared. */
  void rollback() throws SQLException;

  /** Returns why changes may have survived the last rollback, if any may have. */
  default Optional<String> remainingChanges() {
    return Optional.empty();
  }

  /** Closes the connection, and so leaves the branch to recovery. */
  void abandon() throws SQLException;
}
