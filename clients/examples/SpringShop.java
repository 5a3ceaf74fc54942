import com.zaxxer.hikari.HikariDataSource;
import java.util.Map;
import javax.sql.DataSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import quorate.QuorateClient;
import quorate.spring.QuorateTransactionManager;

/**
 * Moves 1 between the accounts with one id in two databases, and notes that in a key.
 *
 * <p>Usage: SpringShop ENDPOINTS ORDERS_URL STOCK_URL ACCOUNT KEY
 */
public class SpringShop {
  /** What the rest of the application calls. */
  public interface Sales {
    void sell(int account, String key);
  }

  /** Its methods commit both databases and the keys, or nothing. */
  public record TransactionalSales(
      QuorateTransactionManager transactions, JdbcTemplate orders, JdbcTemplate stock)
      implements Sales {
    @Override
    @Transactional(timeout = 10)
    public void sell(int account, String key) {
      orders.update("UPDATE account SET amount = amount - 1 WHERE id = ?", account);
      stock.update("UPDATE account SET amount = amount + 1 WHERE id = ?", account);
      transactions.current().put(key, "1");
    }
  }

  static DataSource pool(String url) {
    HikariDataSource pool = new HikariDataSource();
    pool.setJdbcUrl(url);
    pool.setMaximumPoolSize(2);
    return pool;
  }

  public static void main(String[] arguments) {
    DataSource orders = pool(arguments[1]);
    DataSource stock = pool(arguments[2]);
    try (QuorateClient client = QuorateClient.builder(arguments[0]).build()) {
      var transactions = new QuorateTransactionManager(client, Map.of("orders", orders, "stock", stock));
      Sales target = new TransactionalSales(transactions, new JdbcTemplate(orders), new JdbcTemplate(stock));

      // In an application context, @EnableTransactionManagement creates this proxy for each bean.
      ProxyFactory proxies = new ProxyFactory(target);
      proxies.addAdvice(new TransactionInterceptor(transactions, new AnnotationTransactionAttributeSource()));
      Sales sales = (Sales) proxies.getProxy();

      sales.sell(Integer.parseInt(arguments[3]), arguments[4]);
      System.out.println("committed");
    }
  }
}
