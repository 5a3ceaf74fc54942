apiVersion: v2
name: quorate
description: A coordination server for the clients of etcd, ZooKeeper and Consul
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.25.0-0"
