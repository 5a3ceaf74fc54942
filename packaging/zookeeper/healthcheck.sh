#!/bin/sh
# Stands in for the script that the probes of Bitnami's chart run.
exec quorate zookeeper ruok /opt/bitnami/zookeeper/conf/zoo.cfg
