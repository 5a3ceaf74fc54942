import com.zaxxer.hikari.HikariDataSource;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import javax.persistence.Entity;
import javax.persistence.EntityManager;
import javax.persistence.EntityManagerFactory;
import javax.persistence.Id;
import javax.persistence.Table;
import javax.sql.DataSource;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.vendor.EclipseLinkJpaVendorAdapter;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.NestedTransactionNotSupportedException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.TransactionSynchronizationAdapter;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import quorate.FencedLock;
import quorate.QuorateClient;
import quorate.Token;
import quorate.Transaction;
import quorate.spring.QuorateTransactionManager;

/** Usage: SpringCases ENDPOINTS ORDERS_URL STOCK_URL FIRST_ROW */
final class SpringCases {
  @Entity(name = "Account")
  @Table(name = "account")
  public static class Account {
    @Id int id;
    int amount = 1;
  }

  private final QuorateClient client;
  private final DataSource orders;
  private final List<JdbcTemplate> databases;
  private final QuorateTransactionManager manager;
  private int row;

  private SpringCases(String[] arguments) {
    client = QuorateClient.builder(arguments[0]).timeout(Duration.ofMinutes(1)).build();
    orders = SpringShop.pool(arguments[1]);
    ((HikariDataSource) orders).setAutoCommit(false);
    DataSource stock = SpringShop.pool(arguments[2]);
    databases = List.of(new JdbcTemplate(orders), new JdbcTemplate(stock));
    manager = new QuorateTransactionManager(client, Map.of("orders", orders, "stock", stock));
    row = Integer.parseInt(arguments[3]);
  }

  public static void main(String[] arguments) throws Exception {
    SpringCases cases = new SpringCases(arguments);
    cases.commitsAndAborts();
    cases.reportsAConflictButNotAStaleTokenAsRetryable();
    cases.honoursOrRefusesEachPropagation();
    cases.refusesJpaUnlessReadOnly(arguments[1]);
    cases.givesTheConnectionsBackAsTheyCame();
  }

  private static void check(boolean condition, String what) {
    if (!condition) {
      throw new AssertionError(what);
    }
  }

  private static void fails(Class<? extends RuntimeException> kind, Runnable action) {
    try {
      action.run();
    } catch (RuntimeException e) {
      if (kind.isInstance(e)) {
        return;
      }
      throw e;
    }
    throw new AssertionError("no " + kind);
  }

  private static void run(PlatformTransactionManager manager, int propagation, Runnable action) {
    TransactionTemplate template = new TransactionTemplate(manager);
    template.setPropagationBehavior(propagation);
    template.execute(status -> {
      action.run();
      return null;
    });
  }

  private void required(Runnable action) {
    run(manager, TransactionDefinition.PROPAGATION_REQUIRED, action);
  }

  private void write() {
    row++;
    databases.forEach(database -> database.update("INSERT INTO account VALUES (?, 1)", row));
    manager.current().put("spring/" + row, "1");
  }

  private void checkRow(int id, boolean committed) {
    check(client.get("spring/" + id).isPresent() == committed, "the key " + id);
    for (JdbcTemplate database : databases) {
      check(database.queryForList("SELECT 1 FROM account WHERE id = ?", id).isEmpty() != committed, "the row " + id);
    }
  }

  private void commitsAndAborts() {
    required(this::write);
    checkRow(row, true);

    List<Runnable> failures = List.of(
        () -> manager.current().expect("spring/absent", 1),
        () -> fails(DataAccessException.class, () -> databases.get(0).update("INSERT INTO account VALUES (?, 1)", row)),
        () -> fails(IllegalStateException.class, () -> required(() -> {
          throw new IllegalStateException();
        })));
    for (Runnable failure : failures) {
      fails(UnexpectedRollbackException.class, () -> required(() -> {
        write();
        failure.run();
      }));
      checkRow(row, false);
    }
  }

  private void reportsAConflictButNotAStaleTokenAsRetryable() {
    String key = "spring/read/" + row;
    Token token;
    try (FencedLock lock = client.lock(key)) {
      token = lock.token();
      fails(OptimisticLockingFailureException.class, () -> required(() -> {
        write();
        manager.current().fence(token);
        check(manager.current().get(key).isEmpty(), "the missing key");
        client.put(key, "other");
        check(manager.current().get(key).isEmpty(), "the repeated get");
      }));
      checkRow(row, false);
    }

    Runnable takeKey = () -> {
      write();
      Transaction transaction = manager.current();
      check(transaction.getText(key).orElseThrow().equals("other"), "the other client's value");
      transaction.delete(key);
      check(transaction.get(key).isEmpty(), "the transaction's own deletion");
    };
    fails(UnexpectedRollbackException.class, () -> required(() -> {
      takeKey.run();
      manager.current().fence(token);
    }));
    checkRow(row, false);

    required(takeKey);
    checkRow(row, true);
    check(client.get(key).isEmpty(), "the deleted key");
  }

  private void honoursOrRefusesEachPropagation() {
    fails(NestedTransactionNotSupportedException.class, () -> required(() -> {
      write();
      run(manager, TransactionDefinition.PROPAGATION_REQUIRES_NEW, this::write);
      run(manager, TransactionDefinition.PROPAGATION_NOT_SUPPORTED, () -> checkRow(row - 1, false));
      run(manager, TransactionDefinition.PROPAGATION_NESTED, this::write);
    }));
    checkRow(row - 1, false);
    checkRow(row, true);

    // Spring's own manager joins a transaction of Quorate, and not the other way round.
    DataSourceTransactionManager plain = new DataSourceTransactionManager(orders);
    fails(UnexpectedRollbackException.class, () -> required(() -> {
      run(plain, TransactionDefinition.PROPAGATION_REQUIRED, this::write);
      manager.current().expect("spring/absent", 1);
    }));
    checkRow(row, false);
    fails(IllegalTransactionStateException.class, () -> run(plain, TransactionDefinition.PROPAGATION_REQUIRED, () -> required(this::write)));

    // Its savepoint would take back only the rows. MariaDB's driver would create one.
    DataSourceTransactionManager ofStock = new DataSourceTransactionManager(databases.get(1).getDataSource());
    fails(NestedTransactionNotSupportedException.class, () -> required(() -> run(ofStock, TransactionDefinition.PROPAGATION_NESTED, this::write)));
  }

  private static EntityManagerFactory entityManagers(String url) {
    LocalContainerEntityManagerFactoryBean bean = new LocalContainerEntityManagerFactoryBean();
    bean.setDataSource(SpringShop.pool(url));
    bean.setJpaVendorAdapter(new EclipseLinkJpaVendorAdapter());
    bean.setJpaPropertyMap(Map.of("eclipselink.weaving", "false"));
    bean.setPackagesToScan("none");
    bean.setPersistenceUnitPostProcessors(unit -> unit.addManagedClassName(Account.class.getName()));
    bean.afterPropertiesSet();
    return bean.getObject();
  }

  private void refusesJpaUnlessReadOnly(String url) {
    EntityManagerFactory factory = entityManagers(url);
    EntityManager entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
    Runnable persist = () -> {
      Account account = new Account();
      account.id = row + 500;
      entities.persist(account);
    };
    Runnable persistInHook = () -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronizationAdapter() {
      @Override
      public void beforeCommit(boolean readOnly) {
        persist.run();
      }
    });

    // Spring Boot opens an entity manager for each web request, whether or not the request uses it.
    for (boolean openInView : List.of(false, true)) {
      if (openInView) {
        TransactionSynchronizationManager.bindResource(factory, new EntityManagerHolder(factory.createEntityManager()));
      }
      for (Runnable use : List.of(persist, persistInHook, () -> required(persist))) {
        fails(InvalidDataAccessApiUsageException.class, () -> required(() -> {
          write();
          use.run();
        }));
        checkRow(row, false);
        checkRow(row + 500, false);
      }

      required(this::write);
      checkRow(row, true);
      TransactionTemplate readOnly = new TransactionTemplate(manager);
      readOnly.setReadOnly(true);
      check(readOnly.execute(status -> entities.find(Account.class, row)) != null, "the entity");
    }
  }

  private void givesTheConnectionsBackAsTheyCame() throws Exception {
    TransactionTemplate serializable = new TransactionTemplate(manager);
    serializable.setIsolationLevel(TransactionDefinition.ISOLATION_SERIALIZABLE);
    String show = "SHOW transaction_isolation";
    check(serializable.execute(status -> databases.get(0).queryForObject(show, String.class)).equals("serializable"), "the level");
    check(databases.get(0).queryForObject(show, String.class).equals("read committed"), "the pool's level");
    check(((HikariDataSource) orders).getHikariPoolMXBean().getActiveConnections() == 0, "a connection was not given back");
  }
}
