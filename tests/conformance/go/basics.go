package main

// This file has the commands for increments, TTLs, prefixes and reads in transactions.

import (
	"fmt"

	"quorate.example/quorate"
)

var (
	scanner *quorate.Scanner
	openTx  *quorate.Tx
)

func describeItem(item quorate.KeyValue) string { return item.Key + " " + string(item.Value) }

func txGet(key string, row int64) (_ any, err error) {
	options := quorate.TxOptions{Limit: timeout, RecoversItself: setting("RECOVERS_ITSELF") != ""}
	if openTx, err = client.Begin(ctx, map[string]quorate.Database{"orders": quorate.PostgreSQL(orders)}, &options); err != nil {
		return nil, err
	}
	must(orders.ExecContext(ctx, "UPDATE account SET amount = amount + 1 WHERE id = $1", row))
	value, err := openTx.Get(ctx, key)
	return string(value), err
}

func txPut(key, value string) (any, error) {
	openTx.Put(key, []byte(value))
	got := must(openTx.Get(ctx, key))
	return string(got), openTx.Commit(ctx)
}

func runBasic(command string, a []string) (any, error) {
	switch command {
	case "increment":
		return client.Increment(ctx, a[0], number(a[1]), tokens(a[2])...)
	case "put-ttl":
		return client.PutWithTTL(ctx, a[0], []byte(a[1]), seconds(a[2]), tokens(a[3])...)
	case "delete-prefix":
		return client.DeletePrefix(ctx, optional(a[0]), tokens(a[1])...)
	case "scan-begin":
		if scanner = client.Scan(ctx, a[0]); !scanner.Next() {
			return "", scanner.Err()
		}
		return describeItem(scanner.Item()), nil
	case "scan-rest":
		count, last := 0, ""
		for ; scanner.Next(); count++ {
			last = " " + describeItem(scanner.Item())
		}
		return fmt.Sprint(count, last), scanner.Err()
	case "tx-get":
		return txGet(a[0], number(a[1]))
	case "tx-put":
		return txPut(a[0], a[1])
	}
	return runShare(command, a)
}
