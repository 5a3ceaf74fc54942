"""Moves 1 between the accounts with one id in two databases, and notes that in a key.

Usage: sqlalchemy_shop.py ENDPOINTS ORDERS_URL STOCK_URL ACCOUNT KEY
"""
import sys
from typing import Any

from sqlalchemy import Column, Integer, create_engine
from sqlalchemy.orm import Session, declarative_base

import quorate
from quorate.sqlalchemy import Participant

Base: Any = declarative_base()


class Account(Base):
    __tablename__ = "account"
    id = Column(Integer, primary_key=True)
    amount = Column(Integer)


def main(endpoints: str, orders_url: str, stock_url: str, account: str, key: str) -> None:
    with quorate.Client(endpoints) as client, Session(create_engine(orders_url)) as orders, Session(create_engine(stock_url)) as stock:
        with client.begin({"orders": Participant(orders), "stock": Participant(stock)}, limit=10) as sale:
            orders.get(Account, int(account), with_for_update=True).amount -= 1
            stock.get(Account, int(account), with_for_update=True).amount += 1
            sale.put(key, "1")
        print("committed", sale.id)


if __name__ == "__main__":
    main(*sys.argv[1:])
