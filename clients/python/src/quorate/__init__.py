"""Fenced locks, elections and transactions for the Quorate coordination server.

    client = quorate.Client("10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379")
    with client.lock("billing") as lock:
        client.put("billing/total", "12", fence=lock.token)

`quorate.aio` has the same client for asyncio. `quorate.sqlalchemy` and `quorate.django` commit through those frameworks.
"""
from ._cache import Cache, Group
from ._client import Client
from ._databases import Branch, Database, MariaDB, PostgreSQL
from ._draft import Draft
from ._errors import (AlreadyCommitted, Code, Compacted, Deadlock, Fenced, LockBusy, LockLost, OutcomeUnknown, PartialRollback, QuorateError,
                      TransactionAborted, TransactionConflict, Unavailable)
from ._lock import Lock, Mutex
from ._recipes import Recipe, RecipeState, Turn
from ._registration import Registration
from ._scan import Scan
from ._services import Instance, ServiceFollower, ServiceRegistration
from ._session import LockState
from ._share import PartitionToken, Share
from ._transaction import Outcome, Transaction
from ._values import Event, KeyValue, Leader, Listing, Token
from ._watch import Watch

__all__ = [
    "AlreadyCommitted", "Branch", "Cache", "Client", "Code", "Compacted", "Database", "Deadlock", "Draft", "Event", "Fenced", "Group", "Instance",
    "KeyValue", "Leader", "Listing", "Lock", "LockBusy", "LockLost", "LockState", "MariaDB", "Mutex", "Outcome", "OutcomeUnknown", "PartialRollback",
    "PartitionToken", "PostgreSQL", "QuorateError", "Recipe", "RecipeState", "Registration", "Scan", "ServiceFollower", "ServiceRegistration",
    "Share", "Token", "Transaction", "TransactionAborted", "TransactionConflict", "Turn", "Unavailable", "Watch",
]
