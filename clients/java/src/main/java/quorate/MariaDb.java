package quorate;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HexFormat;
import java.util.Set;

/** Runs a branch with MariaDB's XA statements. */
final class MariaDb extends JdbcDatabase {
  private static final String RESTORE_TIMEOUTS = "SET SESSION wait_timeout = @quorate_wait, "
      + "SESSION lock_wait_timeout = @quorate_lock, SESSION innodb_lock_wait_timeout = @quorate_row";
  private static final int INCOMPLETE_ROLLBACK = 1196;
  private static final Set<Integer> NO_SUCH_BRANCH = Set.of(1397, 1399, 1400);

  private String xid;

  MariaDb(Connection connection) {
    super(connection);
  }

  @Override
  public void start(Branch branch) throws SQLException {
    xid = hex(branch.xaGlobal()) + "," + hex(branch.xaQualifier()) + "," + branch.xaFormat();
    remains = null;
    execute("SELECT 1 FROM (SELECT 1) AS one"); // Using a table clears earlier warnings.
    long seconds = (branch.limit().toMillis() + 999) / 1000;
    // Recovery cannot end a prepared branch while its connection is open, so wait_timeout closes
    // the connection of a stopped program.
    run("XA START " + xid + "; SET @quorate_wait = @@wait_timeout, "
        + "@quorate_lock = @@lock_wait_timeout, @quorate_row = @@innodb_lock_wait_timeout, "
        + "SESSION wait_timeout = " + seconds + ", SESSION lock_wait_timeout = " + (seconds + 1) / 2
        + ", SESSION innodb_lock_wait_timeout = " + (seconds + 1) / 2);
  }

  @Override
  public void prepare() throws SQLException {
    readWarnings();
    run("XA END " + xid + "; XA PREPARE " + xid);
  }

  @Override
  public void commit() throws SQLException {
    run(RESTORE_TIMEOUTS + "; XA COMMIT " + xid);
  }

  @Override
  public void rollback() throws SQLException {
    readWarnings();
    // The handler ignores errors, so that the rollback works in every XA state.
    run("DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; " + RESTORE_TIMEOUTS
        + "; XA END " + xid);
    try {
      execute("XA ROLLBACK " + xid);
    } catch (SQLException e) {
      if (NO_SUCH_BRANCH.contains(e.getErrorCode())) {
        remains = ENDED_BY_PROGRAM;
      }
      throw e;
    }
    readWarnings();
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

  private void run(String statements) throws SQLException {
    execute("BEGIN NOT ATOMIC " + statements + "; END");
  }

  private static String hex(String text) {
    return "X'" + HexFormat.of().formatHex(Json.utf8(text)) + "'";
  }
}
