package quorate;

import java.sql.Connection;
import java.sql.SQLException;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;

/** Runs a branch in PostgreSQL through the driver's XA interface. */
final class PostgreSqlXa extends PostgreSql {
  private record BranchXid(Branch branch) implements Xid {
    @Override
    public int getFormatId() {
      return branch.xaFormat();
    }

    @Override
    public byte[] getGlobalTransactionId() {
      return Json.utf8(branch.xaGlobal());
    }

    @Override
    public byte[] getBranchQualifier() {
      return Json.utf8(branch.xaQualifier());
    }
  }

  private interface Step {
    void run() throws XAException;
  }

  private final XAResource resource;
  private Xid xid;
  private boolean ended;

  PostgreSqlXa(XAResource resource, Connection connection) {
    super(connection);
    this.resource = resource;
  }

  @Override
  void begin(Branch branch, String statements) throws SQLException {
    xid = new BranchXid(branch);
    ended = false;
    call(() -> resource.start(xid, XAResource.TMNOFLAGS));
    execute(statements);
  }

  @Override
  void sendPrepare() throws SQLException {
    call(() -> resource.end(xid, XAResource.TMSUCCESS));
    ended = true;
    call(() -> resource.prepare(xid));
  }

  @Override
  public void commit() throws SQLException {
    call(() -> resource.commit(xid, false));
  }

  @Override
  void sendRollback(boolean isPrepared) throws SQLException {
    if (ended && !isPrepared) {
      // A failed preparation has rolled back, and has left the driver out of auto-commit mode.
      connection.rollback();
      connection.setAutoCommit(true);
      return;
    }
    if (!ended) {
      call(() -> resource.end(xid, XAResource.TMFAIL));
    }
    call(() -> resource.rollback(xid));
  }

  private static void call(Step step) throws SQLException {
    try {
      step.run();
    } catch (XAException e) {
      throw e.getCause() instanceof SQLException cause ? cause : new SQLException(e.getMessage(), e);
    }
  }
}
