"""Moves 1 between the accounts with one id in two databases, and notes that in a key.

Usage: django_shop.py ENDPOINTS POSTGRESQL_PORT MARIADB_PORT ACCOUNT KEY
"""
import sys

import django
import pymysql
from django.conf import settings
from django.db import models, transaction

import quorate
import quorate.django

pymysql.install_as_MySQLdb()  # Leave this out if you use mysqlclient.
SHOP = {"HOST": "127.0.0.1", "USER": "shop", "NAME": "shop"}
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "PORT": sys.argv[2], **SHOP},
                              "stock": {"ENGINE": "django.db.backends.mysql", "PORT": sys.argv[3], **SHOP}})
django.setup()


class Account(models.Model):
    amount = models.IntegerField()

    class Meta:
        app_label, db_table = "shop", "account"


def sell(client: quorate.Client, account: int, key: str) -> None:
    with quorate.django.atomic(client, {"orders": "default", "stock": "stock"}, limit=10) as sale:
        Account.objects.filter(id=account).update(amount=models.F("amount") - 1)
        Account.objects.using("stock").filter(id=account).update(amount=models.F("amount") + 1)
        sale.put(key, "1")
        transaction.on_commit(lambda: print("committed", sale.id))


if __name__ == "__main__":
    sell(quorate.Client(sys.argv[1]), int(sys.argv[4]), sys.argv[5])
