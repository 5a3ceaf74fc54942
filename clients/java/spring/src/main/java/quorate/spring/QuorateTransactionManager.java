package quorate.spring;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import javax.sql.DataSource;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.transaction.CannotCreateTransactionException;
import org.springframework.transaction.HeuristicCompletionException;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.SmartTransactionObject;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import quorate.ConflictException;
import quorate.Database;
import quorate.OutcomeUnknownException;
import quorate.PartialRollbackException;
import quorate.QuorateClient;
import quorate.Transaction;
import quorate.TransactionAbortedException;

/**
 * Lets {@code @Transactional} span several data sources and Quorate's keys. Thread-safe.
 *
 * <p>Each transaction takes one connection of every data source, and binds it to the thread, where
 * {@code JdbcTemplate} finds it. Savepoints, and so the propagation {@code NESTED}, are refused
 * inside a transaction. A transaction that has used JPA or Hibernate is rolled back, unless it is
 * read-only.
 */
@SuppressWarnings("serial") // Spring's base class is serializable, but a client is not.
public final class QuorateTransactionManager extends AbstractPlatformTransactionManager {
  private static final Duration DEFAULT_LIMIT = Duration.ofSeconds(30);
  private static final String ORM_PACKAGE = "org.springframework.orm.";

  private final QuorateClient client;
  private final Map<String, DataSource> dataSources;

  /** The names of the data sources are those of recovery's configuration. */
  public QuorateTransactionManager(QuorateClient client, Map<String, DataSource> dataSources) {
    this.client = client;
    // One order for all threads keeps them from waiting for each other's pools.
    this.dataSources = new TreeMap<>(dataSources);
    this.dataSources.replaceAll((name, source) ->
        source instanceof TransactionAwareDataSourceProxy proxy ? proxy.getTargetDataSource() : source);
    if (Set.copyOf(this.dataSources.values()).size() < dataSources.size()) {
      throw new IllegalArgumentException("a data source has two names");
    }
  }

  /** Returns the calling thread's transaction, for its keys. Do not commit or close it. */
  public Transaction current() {
    Work work = (Work) TransactionSynchronizationManager.getResource(this);
    if (work == null) {
      throw new NoTransactionException("this thread is in no transaction of Quorate");
    }
    return work.transaction;
  }

  @Override
  protected Object doGetTransaction() {
    return new Scope((Work) TransactionSynchronizationManager.getResource(this));
  }

  @Override
  protected boolean isExistingTransaction(Object scope) {
    return ((Scope) scope).work != null;
  }

  @Override
  protected void doBegin(Object scope, TransactionDefinition definition) {
    if (dataSources.values().stream().anyMatch(TransactionSynchronizationManager::hasResource)) {
      throw new IllegalTransactionStateException(
          "a data source is in a transaction of another transaction manager");
    }

    int seconds = determineTimeout(definition);
    Duration limit = seconds > 0 ? Duration.ofSeconds(seconds) : DEFAULT_LIMIT;
    Work work = new Work();
    try {
      Map<String, Database> databases = new LinkedHashMap<>();
      for (Map.Entry<String, DataSource> source : dataSources.entrySet()) {
        BorrowedConnection borrowed = new BorrowedConnection(source.getValue());
        work.connections.add(borrowed);
        databases.put(source.getKey(), borrowed.prepare(definition));
      }
      work.transaction = client.begin(databases, null, limit);
    } catch (SQLException | RuntimeException e) {
      work.connections.forEach(BorrowedConnection::giveBack);
      throw new CannotCreateTransactionException("cannot begin a transaction of Quorate", e);
    }
    doResume(scope, work);
    ((Scope) scope).work = work;
  }

  @Override
  protected Object doSuspend(Object scope) {
    ((Scope) scope).work = null;
    dataSources.values().forEach(TransactionSynchronizationManager::unbindResource);
    return TransactionSynchronizationManager.unbindResource(this);
  }

  @Override
  protected void doResume(Object scope, Object work) {
    for (BorrowedConnection connection : ((Work) work).connections) {
      TransactionSynchronizationManager.bindResource(connection.source, connection);
    }
    TransactionSynchronizationManager.bindResource(this, work);
  }

  @Override
  protected void prepareForCommit(DefaultTransactionStatus status) {
    refuseOrm(status); // Hibernate's session would be flushed next.
  }

  @Override
  protected void doCommit(DefaultTransactionStatus status) {
    refuseOrm(status); // A hook may have used it since.
    try {
      workOf(status).transaction.commit();
    } catch (ConflictException e) {
      throw new OptimisticLockingFailureException(e.getMessage(), e);
    } catch (TransactionAbortedException e) {
      throw new UnexpectedRollbackException(e.getMessage(), e);
    } catch (PartialRollbackException e) {
      throw new HeuristicCompletionException(HeuristicCompletionException.STATE_MIXED, e);
    } catch (OutcomeUnknownException e) {
      throw new HeuristicCompletionException(HeuristicCompletionException.STATE_UNKNOWN, e);
    }
  }

  @Override
  protected void doRollback(DefaultTransactionStatus status) {
    try {
      workOf(status).transaction.close();
    } catch (PartialRollbackException e) {
      throw new HeuristicCompletionException(HeuristicCompletionException.STATE_MIXED, e);
    }
  }

  @Override
  protected void doSetRollbackOnly(DefaultTransactionStatus status) {
    workOf(status).isRollbackOnly = true;
  }

  @Override
  protected void doCleanupAfterCompletion(Object scope) {
    Work work = ((Scope) scope).work;
    dataSources.values().forEach(TransactionSynchronizationManager::unbindResource);
    TransactionSynchronizationManager.unbindResource(this);
    work.connections.forEach(BorrowedConnection::giveBack);
  }

  /**
   * An entity manager or a session has a connection of its own, so its changes would be lost or
   * committed separately. Spring registers a synchronization for each one that joins a transaction.
   * The exception is no TransactionException, because Spring would not roll back after one of those.
   */
  private static void refuseOrm(DefaultTransactionStatus status) {
    boolean mayWrite = status.isNewTransaction() && !status.isReadOnly();
    if (!mayWrite || !TransactionSynchronizationManager.isSynchronizationActive()) {
      return;
    }
    for (Object synchronization : TransactionSynchronizationManager.getSynchronizations()) {
      if (synchronization.getClass().getName().startsWith(ORM_PACKAGE)) {
        throw new InvalidDataAccessApiUsageException("JPA and Hibernate cannot take part in a"
            + " transaction of Quorate, so it is rolled back: write with JdbcTemplate, and read"
            + " entities outside the transaction or in a read-only one");
      }
    }
  }

  private static Work workOf(DefaultTransactionStatus status) {
    return ((Scope) status.getTransaction()).work;
  }

  /** One transaction, with its connections. */
  private static final class Work {
    final List<BorrowedConnection> connections = new ArrayList<>();
    Transaction transaction;
    boolean isRollbackOnly;
  }

  /** One transactional method. Several of them can share a transaction. */
  private static final class Scope implements SmartTransactionObject {
    Work work;

    Scope(Work work) {
      this.work = work;
    }

    @Override
    public boolean isRollbackOnly() {
      return work != null && (work.isRollbackOnly
          || work.connections.stream().anyMatch(BorrowedConnection::isRollbackOnly));
    }

    @Override
    public void flush() {}
  }

  /** A connection of a pool, which goes back as it came. */
  private static final class BorrowedConnection extends ConnectionHolder {
    final DataSource source;
    private boolean hadAutoCommit = true;
    private Integer isolation; // The connection's own level, if the transaction has another.

    BorrowedConnection(DataSource source) throws SQLException {
      super(source.getConnection(), true);
      this.source = source;
      setSynchronizedWithTransaction(true);
    }

    /** Another manager's savepoint would take back the rows, and leave the keys. */
    @Override
    public boolean supportsSavepoints() {
      return false;
    }

    Database prepare(TransactionDefinition definition) throws SQLException {
      Connection connection = getConnection();
      hadAutoCommit = connection.getAutoCommit();
      connection.setAutoCommit(true); // The participant begins the transaction itself.
      if (definition.getIsolationLevel() != TransactionDefinition.ISOLATION_DEFAULT) {
        isolation = connection.getTransactionIsolation();
        connection.setTransactionIsolation(definition.getIsolationLevel());
      }
      return Database.of(connection);
    }

    void giveBack() {
      Connection connection = getConnection();
      try {
        if (isolation != null) {
          connection.setTransactionIsolation(isolation);
        }
        connection.setAutoCommit(hadAutoCommit);
      } catch (SQLException e) {
        // The connection is broken, and its pool discards it.
      }
      DataSourceUtils.releaseConnection(connection, null);
    }
  }
}
