// This program drives the Go library. drivers.py describes the commands.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/lib/pq"
	"quorate.example/quorate"
)

var (
	ctx           = context.Background()
	timeout       = time.Duration(number(setting("TIMEOUT_MS"))) * time.Millisecond
	client        *quorate.Client
	locks         = map[string]*quorate.Lock{}
	watcher       *quorate.Watcher
	orders, stock *sql.Conn
	digits        = map[bool]int{true: 1}
	kinds         = map[string]error{
		"unknown": quorate.ErrOutcomeUnknown, "unavailable": quorate.ErrUnavailable, "fenced": quorate.ErrFenced,
		"busy": quorate.ErrLockBusy, "deadlock": quorate.ErrDeadlock, "lost": quorate.ErrLockLost,
		"compacted": quorate.ErrCompacted, "aborted": quorate.ErrAborted, "committed": quorate.ErrAlreadyCommitted,
	}
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func setting(name string) string { return os.Getenv("DRIVER_" + name) }
func number(text string) int64   { return must(strconv.ParseInt(text, 10, 64)) }

func tokens(lock string) []quorate.Token {
	if lock == "-" {
		return nil
	}
	return []quorate.Token{locks[lock].Token()}
}

func granted(lock *quorate.Lock, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	locks[lock.Token().Lock] = lock
	return lock.Token().Number, nil
}

func leader(found quorate.Leader, err error) (any, error) {
	return fmt.Sprint(found.Value, " ", found.Token.Number), err
}

func digit(flag bool, err error) (any, error) { return digits[flag], err }

func lock(name, mode string, ttl, waitMs int64) (any, error) {
	options := []quorate.LockOption{
		quorate.WithTTL(time.Duration(ttl) * time.Second), quorate.WithThread(uint64(os.Getpid())),
		quorate.WithOnChange(func(state quorate.LockState) { fmt.Println("event", state) }),
	}
	if mode == "shared" {
		options = append(options, quorate.WithShared())
	} else if mode != "exclusive" {
		options = append(options, quorate.WithPermits(int(number(mode))))
	}
	if waitMs >= 0 {
		options = append(options, quorate.WithWait(time.Duration(waitMs)*time.Millisecond))
	}
	return granted(client.Lock(ctx, name, options...))
}

func transfer(key, lock string) error {
	return client.Transact(ctx, func(draft *quorate.Draft) error {
		for space, change := range map[string]int64{"eu": -1, "us": 1} {
			value, err := draft.Get(space, key)
			if errors.Is(err, quorate.ErrNotFound) {
				value = []byte("0")
			} else if err != nil {
				return err
			}
			draft.Put(space, key, strconv.AppendInt(nil, number(string(value))+change, 10))
		}
		for _, token := range tokens(lock) {
			draft.Fence("default", token)
		}
		return nil
	})
}

func claim(prefix, key string) (count int, err error) {
	err = client.Transact(ctx, func(draft *quorate.Draft) error {
		// The errors are ignored on purpose: the draft must remember them.
		if claims, _ := draft.GetPrefix("eu", prefix); len(claims) < 3 {
			draft.Put("eu", prefix+key, nil)
		}
		claims, _ := draft.GetPrefix("eu", prefix)
		count = len(claims)
		return nil
	})
	return count, err
}

func sell(id string, row, amount int64, key, lock, end string) (any, error) {
	stockName := os.Getenv("DRIVER_STOCK_NAME")
	if stockName == "" {
		stockName = "stock"
	}
	databases := map[string]quorate.Database{"orders": quorate.PostgreSQL(orders), stockName: quorate.MariaDB(stock)}
	options := quorate.TxOptions{ID: strings.TrimPrefix(id, "-"), Limit: timeout, RecoversItself: os.Getenv("DRIVER_RECOVERS_ITSELF") != ""}
	tx, err := client.Begin(ctx, databases, &options)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	if role := os.Getenv("DRIVER_ROLE"); role != "" {
		must(orders.ExecContext(ctx, "SET LOCAL ROLE "+role))
	}
	// The commit must notice a failure of this statement.
	_, _ = orders.ExecContext(ctx, "UPDATE account SET amount = amount - $1 WHERE id = $2", amount, row)
	must(stock.ExecContext(ctx, "UPDATE account SET amount = amount + ? WHERE id = ?", amount, row))
	tx.Expect(key, 0)
	tx.Put(key, strconv.AppendInt(nil, amount, 10))
	for _, token := range tokens(lock) {
		tx.Fence(token)
	}
	if strings.HasPrefix(end, "own-commit") {
		must(orders.ExecContext(ctx, "COMMIT"))
	} else if strings.HasPrefix(end, "myisam") {
		must(stock.ExecContext(ctx, "INSERT INTO notes VALUES (?)", row))
	}
	if strings.HasSuffix(end, "rollback") {
		return tx.ID(), tx.RollbackContext(ctx)
	}
	return tx.ID(), tx.Commit(ctx)
}

// sellHurried fails if a deadline has cost a connection, or has left a branch to recovery.
func sellHurried(row, count int64) error {
	var usual time.Duration
	for i := int64(0); i <= count; i++ {
		tx := must(client.Begin(ctx, map[string]quorate.Database{"orders": quorate.PostgreSQL(orders), "stock": quorate.MariaDB(stock)}, nil))
		must(orders.ExecContext(ctx, "UPDATE account SET amount = amount WHERE id = $1", row))
		must(stock.ExecContext(ctx, "UPDATE account SET amount = amount WHERE id = ?", row))
		if start := time.Now(); i == 0 {
			must(0, tx.Commit(ctx))
			usual = time.Since(start)
			continue
		}

		hurried, cancel := context.WithTimeout(ctx, usual*time.Duration(i)/time.Duration(count))
		err := tx.Commit(hurried)
		cancel()
		if err != nil && !errors.Is(err, quorate.ErrAborted) || len(tx.Pending()) > 0 {
			return fmt.Errorf("%v is pending after %v", tx.Pending(), err)
		}
	}
	return nil
}

func bench(name string, threads, seconds int64) int64 {
	var count atomic.Int64
	var group sync.WaitGroup
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	for i := int64(0); i < threads; i++ {
		group.Add(1)
		go func(name string) {
			defer group.Done()
			for ; time.Now().Before(end); count.Add(1) {
				must(0, must(client.Lock(ctx, name)).Release())
			}
		}(fmt.Sprint(name, i))
	}
	group.Wait()
	return count.Load()
}

func run(command string, a []string) (result any, err error) {
	switch command {
	case "lock":
		return lock(a[0], a[1], number(a[2]), number(a[3]))
	case "campaign":
		return granted(client.Campaign(ctx, a[0], a[1]))
	case "leader":
		return leader(client.Leader(ctx, a[0]))
	case "next-leader":
		return leader(client.NextLeader(ctx, a[0], quorate.Leader{Token: quorate.Token{Number: number(a[1])}}))
	case "state":
		state := locks[a[0]].State()
		if (state == quorate.Lost || state == quorate.Released) && locks[a[0]].Context().Err() == nil {
			panic("the context of an ended lock is not cancelled")
		}
		return state, nil
	case "release":
		return "", locks[a[0]].Release()
	case "holds":
		return digit(client.Holds(ctx, locks[a[0]].Token()))
	case "guard":
		return "", client.Guard(ctx, a[0], a[1])
	case "get":
		item, err := client.Get(ctx, a[0])
		return fmt.Sprintf("%s %d", item.Value, item.ModRevision), err
	case "put":
		return client.Put(ctx, a[0], []byte(a[1]), tokens(a[2])...)
	case "delete":
		return digit(client.Delete(ctx, a[0], tokens(a[1])...))
	case "cas":
		return digit(client.CompareAndSwap(ctx, a[0], number(a[1]), []byte(a[2]), tokens(a[3])...))
	case "watch":
		watcher, err = client.WatchPrefix(ctx, a[0], number(a[1]))
		return "", err
	case "next":
		event, open := <-watcher.Events()
		if !open {
			return nil, watcher.Err()
		}
		return fmt.Sprint(describe(event), " ", event.Revision), nil
	case "sign-in":
		return "", client.SignIn(ctx, a[0], a[1], a[2])
	case "transfer":
		for i := number(a[1]); i > 0 && err == nil; i-- {
			err = transfer(a[0], a[2])
		}
		return "", err
	case "claim":
		return claim(a[0], a[1])
	case "connect":
		orders = must(must(sql.Open("postgres", "host=127.0.0.1 user=shop dbname=shop sslmode=disable port="+a[0])).Conn(ctx))
		stock = must(must(sql.Open("mysql", "shop@tcp(127.0.0.1:"+a[1]+")/shop")).Conn(ctx))
		return "", nil
	case "sell":
		return sell(a[0], number(a[1]), number(a[2]), a[3], a[4], a[5])
	case "sell-hurried":
		return "", sellHurried(number(a[0]), number(a[1]))
	case "outcome":
		outcome, err := client.OutcomeOf(ctx, a[0])
		return map[quorate.Outcome]string{quorate.Committed: "committed", quorate.Aborted: "aborted", quorate.Undecided: "unknown"}[outcome], err
	case "bench":
		return bench(a[0], number(a[1]), number(a[2])), nil
	}
	return runBasic(command, a)
}

func kindOf(err error) string {
	if errors.Is(err, quorate.ErrPartialRollback) { // It also matches ErrOutcomeUnknown.
		return "partial"
	}
	if errors.Is(err, quorate.ErrConflict) { // It also matches ErrAborted.
		return "conflict"
	}
	for kind, target := range kinds {
		if errors.Is(err, target) {
			return kind
		}
	}
	var failure *quorate.Error
	if errors.As(err, &failure) && failure.Code == quorate.CodePermissionDenied {
		return "denied"
	}
	return "other"
}

func main() {
	config := quorate.Config{
		Endpoints: strings.Fields(strings.ReplaceAll(setting("ENDPOINTS"), ",", " ")), Space: setting("SPACE"), User: setting("USER"),
		Password: setting("PASSWORD"), Timeout: timeout, EndRecipesOnRefusal: setting("END_ON_REFUSAL") != "",
		ConsulEndpoints: strings.Fields(strings.ReplaceAll(setting("CONSUL_ENDPOINTS"), ",", " ")), ConsulToken: setting("CONSUL_TOKEN"),
		Logf: func(format string, arguments ...any) { fmt.Fprintf(os.Stderr, "go: "+format+"\n", arguments...) },
	}
	if file := setting("PASSWORD_FILE"); file != "" {
		config.Credentials = func(context.Context) (string, string, error) {
			password, err := os.ReadFile(file)
			return config.User, string(password), err
		}
	}
	if setting("CA") != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(setting("CA"))))
	}
	if setting("CERT") != "" {
		config.TLS.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(setting("CERT"), setting("KEY")))}
	}
	client = must(quorate.New(config))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		switch result, err := run(words[0], words[1:]); {
		case errors.Is(err, quorate.ErrNotFound):
			fmt.Println("ok -")
		case err != nil:
			fmt.Println("error", kindOf(err), strings.ReplaceAll(err.Error(), "\n", " "))
		default:
			fmt.Println("ok", result)
		}
	}
}
