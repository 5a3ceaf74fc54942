package quorate;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HexFormat;
import java.util.Set;

/** Runs a branch with the XA statements of MariaDB and MySQL. */
final class MariaDb extends JdbcDatabase {
  private static final String RESTORE_TIMEOUTS = "SET SESSION wait_timeout = @quorate_wait, "
      + "SESSION lock_wait_timeout = @quorate_lock, SESSION innodb_lock_wait_timeout = @quorate_row";
  private static final int INCOMPLETE_ROLLBACK = 1196;
  private static final Set<Integer> NO_SUCH_BRANCH = Set.of(1397, 1399, 1400);
  private static final Set<Integer> ROLLED_BACK = Set.of(1402, 1613, 1614);

  private String xid;
  private boolean ended; // XA END has succeeded, so the program has not ended the branch.

  MariaDb(Connection connection) {
    super(connection);
  }

  @Override
  public void start(Branch branch) throws SQLException {
    xid = hex(branch.xaGlobal()) + "," + hex(branch.xaQualifier()) + "," + branch.xaFormat();
    remains = null;
    ended = false;
    execute("XA START " + xid);

    // Recovery cannot end a prepared branch while its connection is open, so wait_timeout closes
    // the connection of a stopped program. The subquery uses a table, which clears earlier warnings.
    long seconds = (branch.limit().toMillis() + 999) / 1000;
    long lockSeconds = (seconds + 1) / 2;
    try {
      execute("SET @quorate_wait = (SELECT @@wait_timeout FROM (SELECT 1) AS one), "
          + "@quorate_lock = @@lock_wait_timeout, @quorate_row = @@innodb_lock_wait_timeout, "
          + "SESSION wait_timeout = " + seconds + ", "
          + atMost("lock_wait_timeout", lockSeconds) + ", "
          + atMost("innodb_lock_wait_timeout", lockSeconds));
    } catch (SQLException e) {
      abandon();
      throw e;
    }
  }

  @Override
  public void prepare() throws SQLException {
    readWarnings();
    execute("XA END " + xid);
    ended = true;
    execute("XA PREPARE " + xid);
  }

  @Override
  public void commit() throws SQLException {
    execute("XA COMMIT " + xid);
    execute(RESTORE_TIMEOUTS);
  }

  @Override
  public void rollback() throws SQLException {
    readWarnings();
    try {
      if (!ended) {
        execute("XA END " + xid);
      }
    } catch (SQLException e) {
      // This fails after a deadlock, and the rollback still works.
    }

    try {
      execute("XA ROLLBACK " + xid);
      readWarnings();
    } catch (SQLException e) {
      boolean isGone = NO_SUCH_BRANCH.contains(e.getErrorCode());
      if (!isGone && !ROLLED_BACK.contains(e.getErrorCode())) {
        throw e;
      }
      if (isGone && !ended) {
        remains = ENDED_BY_PROGRAM;
      }
    }
    execute(RESTORE_TIMEOUTS);
  }

  /** After a deadlock, the warning comes with the program's statement instead of the rollback. */
  private void readWarnings() throws SQLException {
    try (Statement statement = connection.createStatement();
        ResultSet warnings = statement.executeQuery("SHOW WARNINGS")) {
      while (warnings.next()) {
        if (warnings.getInt("Code") == INCOMPLETE_ROLLBACK) {
          remains = "a table without transactions was changed";
        }
      }
    }
  }

  private static String atMost(String name, long seconds) {
    return "SESSION " + name + " = CAST(LEAST(@@" + name + ", " + seconds + ") AS UNSIGNED)";
  }

  private static String hex(String text) {
    return "X'" + HexFormat.of().formatHex(Json.utf8(text)) + "'";
  }
}
