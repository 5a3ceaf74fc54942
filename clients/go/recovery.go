package quorate

// This file makes sure that somebody ends the branches that a crash leaves in a database. docs/dev/client-libraries.md
// has the rules.

import (
	"context"
	"strings"
	"time"
)

const (
	recoveryKeysPrefix      = "quorate/dtx/recover"
	recoveredPrefix         = "quorate/dtx/recovered/"
	recoveredByCallerPrefix = "quorate/dtx/recovered-by-caller/"
	recoveryReportKey       = "quorate/dtx/recovering"
	maxRecoveryWait         = 10 * time.Second
	recoveryPollInterval    = 200 * time.Millisecond
)

type recoveryCheck struct {
	database       string
	recoversItself bool
}

// checkRecovery fails if no recovery was ever set up for the database. After a success, the store is not asked again.
func (c *Client) checkRecovery(ctx context.Context, check recoveryCheck) (err *Error) {
	if _, passed := c.recoveryChecks.Load(check); passed {
		return nil
	}
	if check.recoversItself {
		err = c.call(ctx, repeatable, "kv/put", object{"key": []byte(recoveredByCallerPrefix + check.database)}, &struct{}{})
	} else {
		err = c.requireRecovery(ctx, check.database)
	}
	if err == nil {
		c.recoveryChecks.Store(check, true)
	}
	return err
}

func (c *Client) requireRecovery(ctx context.Context, database string) *Error {
	request := keyRange(recoveryKeysPrefix, true)
	request["keys_only"] = true
	for start := time.Now(); ; c.sleep(ctx, recoveryPollInterval) {
		var found rangeResponse
		if err := c.call(ctx, repeatable, "kv/range", request, &found); err != nil {
			return err
		}
		keys, hasList := map[string]bool{}, false
		for _, item := range found.Kvs {
			keys[item.Key] = true
			hasList = hasList || strings.HasPrefix(item.Key, recoveredPrefix)
		}

		// A recovery of version 0.9.0 writes only its report.
		if keys[recoveredPrefix+database] || !hasList && keys[recoveryReportKey] {
			return nil
		}
		if hasList || time.Since(start) >= maxRecoveryWait {
			return newError(CodeFailedPrecondition, "no recovery was ever set up for the database "+database+
				", so a crash could leave half a commit: list it in the members' --databases file, "+
				"or set TxOptions.RecoversItself if you end its prepared branches yourself")
		}

		// This creates the ledger, by which the members' recovery finds a space.
		if err := c.call(ctx, repeatable, "dtx/list", object{"limit": 1}, &struct{}{}); err != nil {
			return err
		}
	}
}
